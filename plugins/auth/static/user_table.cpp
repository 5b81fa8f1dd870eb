#include "user_table.hpp"

#include <algorithm>

namespace kvhost::users {
namespace {

// The account for a password that comes without a user name, as in Redis.
constexpr std::string_view kDefaultUser = "default";

// The stamp of a login is the stored hash that it was checked against, or this.
constexpr std::string_view kCertificateStamp = "certificate";

Identity identity_of(const User& user, std::string_view stamp) {
  return {user.name, user.roles, 0, std::string(stamp)};
}

void answer_password(const User& user, StatusCode code, const UserTable::Done& done) {
  if (code == StatusCode::OK) return done({}, identity_of(user, user.password_argon2id));
  if (code == StatusCode::UNAUTHENTICATED) {
    return done(
        Status(code, std::string(kWrongCredentials)).with_reason(KVH_REASON_WRONG_CREDENTIALS),
        {user.name});
  }
  done({code, code == StatusCode::OVERLOADED ? "too many passwords are being checked" : ""}, {});
}

}  // namespace

UserTable::UserTable(const std::vector<User>& users) {
  for (const User& given : users) {
    User& user = by_name_[given.name] = given;
    std::ranges::sort(user.roles);
    if (!user.token_sha256.empty()) by_token_[user.token_sha256] = &user;
  }
}

const User* UserTable::find(std::string_view name) const {
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? nullptr : &found->second;
}

void UserTable::authenticate(const Credentials& credentials, const Done& done) {
  const auto& [name, secret, certificate_name] = credentials;
  const Status unknown(StatusCode::NOT_SUPPORTED, {});
  if (secret.empty()) {
    const User* const user = find(certificate_name);
    if (user == nullptr || (!name.empty() && name != user->name)) return done(unknown, {});
    return done({}, identity_of(*user, kCertificateStamp));
  }
  // The time of this lookup depends on the digest, which reveals nothing about a token.
  const auto owner = by_token_.find(sha256(secret));
  if (owner != by_token_.end() && (name.empty() || name == owner->second->name)) {
    return done({}, identity_of(*owner->second, owner->first));
  }
  const User* const user = find(name.empty() ? kDefaultUser : name);
  if (user == nullptr) return done(unknown, {});
  if (user->password_argon2id.empty()) {
    return answer_password(*user, StatusCode::UNAUTHENTICATED, done);
  }
  passwords_.check(*user, secret,
                   [user, done](StatusCode code) { answer_password(*user, code, done); });
}

std::optional<Identity> UserTable::refresh(const Identity& earlier) const {
  const User* const user = find(earlier.user);
  const std::string& stamp = earlier.stamp;
  if (user == nullptr || stamp.empty() ||
      (stamp != kCertificateStamp && stamp != user->token_sha256 &&
       stamp != user->password_argon2id)) {
    return std::nullopt;
  }
  return identity_of(*user, stamp);
}

std::string UserTable::fingerprint() const {
  std::string text;
  for (const auto& [name, user] : by_name_) text += user_text(user);
  return sha256(text);
}

std::vector<Identity> UserTable::list_users() const {
  std::vector<Identity> all;
  all.reserve(by_name_.size());
  for (const auto& [name, user] : by_name_) all.push_back(identity_of(user, {}));
  return all;
}

}  // namespace kvhost::users
