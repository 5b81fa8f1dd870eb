// The users file: parsing, and changing one user.
//
// Threads:   any; pure functions.
// Errors:    CONFIG_ERROR with the line and column. An error never quotes a hash.
// Format:    docs/formats/users.md
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::users {

inline constexpr uint64_t kMaxFileBytes = uint64_t{16} << 20;
inline constexpr std::string_view kEmptyFile =
    "# The users of kvhost. Change them with `kvctl user`, and then send SIGHUP to the node.\n"
    "version = 1\n";

// A user without a token and a password can log in only with a client certificate.
struct User {
  std::string name{};
  std::vector<std::string> roles{};
  std::string token_sha256{};
  std::string password_argon2id{};

  friend bool operator==(const User&, const User&) = default;
};

// INVALID_ARGUMENT unless `name` can be the name of a user or a role.
Status check_name(std::string_view name);

// `source` names the text in errors.
Result<std::vector<User>> parse_users(std::string_view text, std::string_view source);
// The user as a section of the file.
std::string user_text(const User& user);
// Returns `text` with the user `name` added, replaced or, without `user`, removed. It keeps the
// comments outside that user's section.
Result<std::string> with_user(std::string_view text, std::string_view source, std::string_view name,
                              const std::optional<User>& user);

}  // namespace kvhost::users
