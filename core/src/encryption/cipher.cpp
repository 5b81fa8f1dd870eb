#include "encryption/cipher.hpp"

#include <atomic>
#include <charconv>
#include <utility>

#include "base/assert.hpp"
#include "base/mutex.hpp"
#include "kvhost/engine/identity.hpp"

namespace kvhost::engine {
namespace {

constexpr std::string_view kPlaintextName = "plaintext";

// The list only grows, so readers need no lock.
struct RegisteredCipher {
  std::unique_ptr<Cipher> cipher;
  const RegisteredCipher* next = nullptr;
};
std::atomic<const RegisteredCipher*> newest_cipher{nullptr};

const Cipher* find_cipher(KeyId key) {
  for (const auto* at = newest_cipher.load(std::memory_order_acquire); at != nullptr;
       at = at->next) {
    if (at->cipher->id() == key) return at->cipher.get();
  }
  return nullptr;
}

}  // namespace

Counter advanced(Counter counter, uint64_t blocks) {
  for (std::size_t i = kCounterBytes; i-- > 0 && blocks != 0;) {
    const uint64_t sum = counter[i] + (blocks & 0xFF);
    counter[i] = static_cast<unsigned char>(sum);
    blocks = (blocks >> 8) + (sum >> 8);
  }
  return counter;
}

void register_cipher(std::unique_ptr<Cipher> cipher) {
  KVHOST_ASSERT(cipher->id() != kPlaintext, "a key has the id of plain text");
  static Mutex writers;
  const MutexLock lock(writers);
  if (find_cipher(cipher->id()) != nullptr) return;
  newest_cipher.store(new RegisteredCipher{std::move(cipher), newest_cipher.load()},
                      std::memory_order_release);
}

Status check_key(KeyId key, const std::string& what) {
  if (key == kPlaintext || find_cipher(key) != nullptr) return {};
  return Status(
             StatusCode::ENCRYPTION_KEY_MISSING,
             what + " is encrypted with the key " + key_id_text(key) + ", which was not supplied")
      .with(KVH_DETAIL_KEY_ID, key_id_text(key));
}

Result<const Cipher*> cipher_of_file(KeyId key, const std::string& path) {
  KVHOST_TRY(check_key(key, path).with(KVH_DETAIL_PATH, path));
  return find_cipher(key);
}

const Cipher* known_cipher(KeyId key) {
  const Cipher* const cipher = find_cipher(key);
  KVHOST_ASSERT(cipher != nullptr || key == kPlaintext, "a writer uses a key that was not added");
  return cipher;
}

// The digits show the bytes in the order in which files store them.
std::string key_id_text(KeyId key) {
  return key == kPlaintext ? std::string(kPlaintextName) : identity_text(__builtin_bswap64(key));
}

std::optional<KeyId> parse_key_id(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number, 16);
  const KeyId key = __builtin_bswap64(number);
  return key_id_text(key) == text ? std::optional(key) : std::nullopt;
}

}  // namespace kvhost::engine
