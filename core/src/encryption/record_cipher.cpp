#include "encryption/record_cipher.hpp"

#include <cstring>

#include "base/assert.hpp"
#include "base/coding.hpp"
#include "base/secure_random.hpp"

namespace kvhost::engine {
namespace {

// This bounds what two clones of a running machine's memory can have in common.
constexpr uint32_t kRecordsPerCounter = 32;

constexpr char kEncryptedBatchVersion = 7;
constexpr std::size_t kBatchPrefixBytes = 1 + sizeof(KeyId);

}  // namespace

void RecordEncryptor::append(std::string& out, const Cipher& cipher, std::string_view text) {
  if (records_left_ == 0) {
    fill_secure_random(next_.data(), next_.size());
    records_left_ = kRecordsPerCounter;
  }
  const Counter counter = next_;
  const std::size_t blocks = (text.size() + kCounterBytes - 1) / kCounterBytes;
  next_ = advanced(counter, blocks);
  --records_left_;
  out.append(reinterpret_cast<const char*>(counter.data()), counter.size());
  const std::size_t start = out.size();
  // Whole blocks let the cipher continue with the next record without setting up a new stream.
  out.append(text).resize(start + blocks * kCounterBytes);
  cipher.apply(counter, 0, std::string_view(out).substr(start), out.data() + start);
  out.resize(start + text.size());
}

void decrypt_record(const Cipher& cipher, std::string_view stored, std::string& text) {
  KVHOST_ASSERT(stored.size() >= kCounterBytes, "an encrypted record has no counter");
  Counter counter;
  std::memcpy(counter.data(), stored.data(), kCounterBytes);
  text.resize(stored.size() - kCounterBytes);
  cipher.apply(counter, 0, stored.substr(kCounterBytes), text.data());
}

std::string encrypt_batch(KeyId key, std::string_view batch) {
  KVHOST_ASSERT(key != kPlaintext, "a batch is encrypted without a key");
  thread_local RecordEncryptor encryptor;
  std::string wrapped;
  wrapped.reserve(kBatchPrefixBytes + 2 * kCounterBytes + batch.size());
  wrapped.push_back(kEncryptedBatchVersion);
  append_fixed64(wrapped, key);
  encryptor.append(wrapped, *known_cipher(key), batch);
  return wrapped;
}

KeyId key_of_batch(std::string_view batch) {
  const bool is_wrapped =
      batch.size() >= kBatchPrefixBytes + kCounterBytes && batch.front() == kEncryptedBatchVersion;
  return is_wrapped ? load_fixed64(batch.data() + 1) : kPlaintext;
}

Result<std::string> decrypt_batch(std::string_view batch) {
  const KeyId key = key_of_batch(batch);
  KVHOST_ASSERT(key != kPlaintext, "a batch without a key is decrypted");
  KVHOST_TRY(check_key(key, "the batch"));
  std::string text;
  decrypt_record(*known_cipher(key), batch.substr(kBatchPrefixBytes), text);
  return text;
}

}  // namespace kvhost::engine
