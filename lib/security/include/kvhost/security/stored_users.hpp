// The users and roles that a cluster stores with its data, and the changes that administrators
// make.
//
// Threads:   values.
// Errors:    decode() fails with CORRUPTION or FORMAT_UNSUPPORTED. A change fails with
//            INVALID_ARGUMENT or CONFLICT, and no error quotes a hash.
// Format:    docs/formats/users.md
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "request/node_facts.hpp"
#include "request/permissions.hpp"
#include "users_file.hpp"

namespace kvhost::host {

struct StoredUser {
  users::User login;
  Role own;  // the grants and rights that it has beside those of its roles
};

struct StoredUsers {
  uint64_t revision = 0;  // each change raises it
  std::map<std::string, StoredUser> users;
  std::map<std::string, Role> roles;

  // An empty record has no users.
  static Result<StoredUsers> decode(std::string_view record);
  std::string encode() const;

  // Each user also has a role for its own grants, whose name no other role can have.
  std::vector<users::User> logins() const;
  std::vector<Role> all_roles() const;
};

// What this node's own files define. A stored user or role cannot have one of these names.
struct LocalNames {
  std::set<std::string> users;
  std::set<std::string> roles;
};

// Executes the command "users", whose `arguments` are a JSON object, on the stored `record`.
Result<UsersEdit> edit_stored_users(std::string_view record, std::string_view arguments,
                                    const LocalNames& local);

}  // namespace kvhost::host
