#include "secrets.hpp"

#include <sodium.h>

#include <array>
#include <stdexcept>

#include "kvhost/base64.hpp"

namespace kvhost::users {
namespace {

void initialize() {
  static const bool kIsReady = sodium_init() >= 0;
  if (!kIsReady) throw std::runtime_error("libsodium cannot be initialized");
}

}  // namespace

std::string new_token() {
  initialize();
  std::array<char, 32> bytes{};
  randombytes_buf(bytes.data(), bytes.size());
  return "kvh_" + encode_base64url({bytes.data(), bytes.size()});
}

std::string sha256(std::string_view bytes) {
  initialize();
  std::array<unsigned char, crypto_hash_sha256_BYTES> digest{};
  crypto_hash_sha256(digest.data(), reinterpret_cast<const unsigned char*>(bytes.data()),
                     bytes.size());
  std::array<char, 2 * crypto_hash_sha256_BYTES + 1> text{};
  return sodium_bin2hex(text.data(), text.size(), digest.data(), digest.size());
}

Result<std::string> hash_password(std::string_view password) {
  initialize();
  std::array<char, crypto_pwhash_argon2id_STRBYTES> hash{};
  if (crypto_pwhash_argon2id_str(hash.data(), password.data(), password.size(),
                                 crypto_pwhash_argon2id_OPSLIMIT_INTERACTIVE,
                                 crypto_pwhash_argon2id_MEMLIMIT_INTERACTIVE) != 0) {
    return Status(StatusCode::OUT_OF_MEMORY, "not enough memory to hash the password");
  }
  return std::string(hash.data());
}

bool is_password_hash(const std::string& hash) {
  initialize();
  // It returns -1 for a hash that it cannot decode.
  return hash.find('\0') == std::string::npos &&
         crypto_pwhash_argon2id_str_needs_rehash(hash.c_str(),
                                                 crypto_pwhash_argon2id_OPSLIMIT_INTERACTIVE,
                                                 crypto_pwhash_argon2id_MEMLIMIT_INTERACTIVE) >= 0;
}

bool matches_password(const std::string& hash, std::string_view password) {
  initialize();
  return crypto_pwhash_argon2id_str_verify(hash.c_str(), password.data(), password.size()) == 0;
}

}  // namespace kvhost::users
