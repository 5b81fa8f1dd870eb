// The library kvhost::encryption: AES-256-CTR and the derivation of keys, by OpenSSL.
// docs/formats/encryption.md defines both.
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/coding.hpp"
#include "encryption/cipher.hpp"
#include "kvhost/abi/keys.h"

namespace kvhost::engine {
namespace {

using Digest = std::array<unsigned char, 32>;
using Algorithm = std::unique_ptr<EVP_CIPHER, decltype(&EVP_CIPHER_free)>;

Result<Digest> derive(std::string_view key, std::string_view purpose) {
  if (key.size() != KVH_ENCRYPTION_KEY_BYTES) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "an encryption key must have 32 bytes, not " + std::to_string(key.size()));
  }
  Digest digest{};
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(purpose.data()), purpose.size(), digest.data(),
           nullptr) == nullptr) {
    return Status(StatusCode::NOT_SUPPORTED, "OpenSSL does not offer HMAC-SHA-256");
  }
  return digest;
}

// One thread's OpenSSL context for one key. Setting a counter costs more than a small record, so
// the stream remembers where it is.
class Stream {
 public:
  Stream(const EVP_CIPHER& algorithm, const Digest& key) {
    if (context_ == nullptr ||
        EVP_EncryptInit_ex2(context_.get(), &algorithm, key.data(), nullptr, nullptr) != 1) {
      throw std::bad_alloc();
    }
  }

  // `skipped` bytes of the first block precede `in`.
  void apply(const Counter& counter, std::size_t skipped, std::string_view in, char* out) {
    if (next_ != counter) {
      const int done =
          EVP_EncryptInit_ex2(context_.get(), nullptr, nullptr, counter.data(), nullptr);
      KVHOST_ASSERT(done == 1, "OpenSSL cannot set the counter of AES-CTR");
    }
    std::array<char, kCounterBytes> unused{};
    update({unused.data(), skipped}, unused.data());
    update(in, out);
    const uint64_t bytes = skipped + in.size();
    next_.reset();
    if (bytes % kCounterBytes == 0) next_ = advanced(counter, bytes / kCounterBytes);
  }

 private:
  void update(std::string_view in, char* out) {
    constexpr std::size_t kLargestPiece = std::size_t{1} << 30;
    for (std::size_t at = 0; at < in.size(); at += kLargestPiece) {
      const int size = static_cast<int>(std::min(in.size() - at, kLargestPiece));
      int written = 0;
      const int done =
          EVP_EncryptUpdate(context_.get(), reinterpret_cast<unsigned char*>(out + at), &written,
                            reinterpret_cast<const unsigned char*>(in.data() + at), size);
      KVHOST_ASSERT(done == 1 && written == size, "OpenSSL cannot apply AES-CTR");
    }
  }

  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context_{EVP_CIPHER_CTX_new(),
                                                                           &EVP_CIPHER_CTX_free};
  std::optional<Counter> next_;  // empty in the middle of a block
};

class AesCtr final : public Cipher {
 public:
  AesCtr(KeyId id, Algorithm algorithm, const Digest& key)
      : Cipher(id), algorithm_(std::move(algorithm)), key_(key) {}
  ~AesCtr() override { OPENSSL_cleanse(key_.data(), key_.size()); }

  void apply(const Counter& start, uint64_t offset, std::string_view in, char* out) const override {
    stream().apply(advanced(start, offset / kCounterBytes), offset % kCounterBytes, in, out);
  }

 private:
  Stream& stream() const {
    thread_local std::vector<std::pair<KeyId, Stream>> streams;
    for (auto& [key, stream] : streams) {
      if (key == id()) return stream;
    }
    return streams.emplace_back(id(), Stream(*algorithm_, key_)).second;
  }

  const Algorithm algorithm_;
  Digest key_;
};

}  // namespace

Result<KeyId> id_of_key(std::string_view key) {
  KVHOST_TRY_ASSIGN(const Digest digest, derive(key, "kvhost id"));
  const KeyId id = load_fixed64(reinterpret_cast<const char*>(digest.data()));
  if (id != kPlaintext) return id;
  return Status(StatusCode::INVALID_ARGUMENT, "this key has a reserved id; generate another one");
}

Result<KeyId> add_key(std::string_view key) {
  KVHOST_TRY_ASSIGN(const KeyId id, id_of_key(key));
  KVHOST_TRY_ASSIGN(const Digest data_key, derive(key, "kvhost data"));
  Algorithm algorithm(EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr), &EVP_CIPHER_free);
  if (algorithm == nullptr) {
    return Status(StatusCode::NOT_SUPPORTED, "OpenSSL does not offer AES-256-CTR");
  }
  register_cipher(std::make_unique<AesCtr>(id, std::move(algorithm), data_key));
  return id;
}

}  // namespace kvhost::engine
