// The commands on users and roles that the cluster stores.
//
// Threads:   one.
// Errors:    those of the node. Members that have not applied a change are only reported, because
//            they apply it when they return.
#pragma once

#include <string>
#include <vector>

#include "command_table.hpp"
#include "users_file.hpp"

namespace kvhost::kvctl {

// The options that give a user or a role its grants and rights.
std::vector<OptionSpec> grant_options();
bool has_grant_options(const Invocation& call);

// `action` is "add-user", "update-user", "rotate-user" or "remove-user". It prints `token`, if
// there is one, as soon as the change is stored.
Status change_stored_user(Invocation& call, const std::string& action, const users::User& user,
                          const std::string& token);
Status list_stored_users(Invocation& call);
Status run_role_change(Invocation& call);
Status run_role_list(Invocation& call);

}  // namespace kvhost::kvctl
