// One revision of the stored users, as the last of a node's authenticators.
//
// Threads:   created and retired on the control thread; logins on any.
// Lifetime:  call retire() before dropping it, because a login may release the last reference on
//            the thread that checks passwords.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "access/access_policy.hpp"
#include "kvhost/security/stored_users.hpp"
#include "user_table.hpp"

namespace kvhost::host {

class StoredLogins final : public IdentitySource {
 public:
  explicit StoredLogins(const StoredUsers& stored)
      : revision(stored.revision), roles(stored.all_roles()), table_(stored.logins()) {
    table_.start();
  }
  // Returns after every login has ended.
  void retire() { table_.stop(); }

  const std::string& name() const override { return name_; }
  void authenticate(const Credentials& credentials, Done done) override {
    table_.authenticate(credentials, done);
  }
  std::optional<Identity> refresh(const Identity& earlier) override {
    return table_.refresh(earlier);
  }
  std::vector<Identity> list_users() const { return table_.list_users(); }

  const uint64_t revision;
  const std::vector<Role> roles;

 private:
  // No plugin's component can have this name.
  const std::string name_ = "stored users";
  users::UserTable table_;
};

}  // namespace kvhost::host
