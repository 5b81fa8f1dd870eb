// Tokens and password hashes, by libsodium.
//
// Threads:   any. The functions for passwords take 64 MiB and about 0.1 s.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::users {

// "kvh_" and 256 random bits in base64url.
std::string new_token();
// In lowercase hexadecimal.
std::string sha256(std::string_view bytes);

// Argon2id, in the format "$argon2id$v=19$…". Fails only with OUT_OF_MEMORY.
Result<std::string> hash_password(std::string_view password);
bool is_password_hash(const std::string& hash);
bool matches_password(const std::string& hash, std::string_view password);

}  // namespace kvhost::users
