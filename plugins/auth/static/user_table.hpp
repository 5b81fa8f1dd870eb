// Checks tokens, passwords and certificate names against a fixed set of users. The authenticator
// `static` fills it from its file, and the host from the users that the cluster stores.
//
// Threads:   start() and stop() on the control thread; the rest on any.
// Errors:    NOT_SUPPORTED if the credentials name no user of this table.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/authenticator.hpp"
#include "password_checker.hpp"

namespace kvhost::users {

class UserTable {
 public:
  // After UNAUTHENTICATED, the identity has only the account's name.
  using Done = std::function<void(const Status&, const Identity&)>;

  explicit UserTable(const std::vector<User>& users);

  void start() { passwords_.start(); }
  // Returns after every login has ended.
  void stop() { passwords_.stop(); }

  // The rest is as in Authenticator.
  void authenticate(const Credentials& credentials, const Done& done);
  std::optional<Identity> refresh(const Identity& earlier) const;
  std::string fingerprint() const;
  std::vector<Identity> list_users() const;

 private:
  const User* find(std::string_view name) const;

  std::map<std::string, User, std::less<>> by_name_;
  std::map<std::string, const User*> by_token_;
  PasswordChecker passwords_;
};

}  // namespace kvhost::users
