// The commands on users. Without --stored, they edit a users file and contact no node.
#include <fcntl.h>
#include <sys/file.h>
#include <termios.h>

#include <algorithm>
#include <filesystem>
#include <functional>

#include "command_table.hpp"
#include "kvhost/abi/authenticator.h"
#include "kvhost/read_file.hpp"
#include "private_file.hpp"
#include "secrets.hpp"
#include "text.hpp"
#include "user/stored_users.hpp"
#include "users_file.hpp"

namespace kvhost::kvctl {
namespace {

using users::User;

std::string users_path(const Invocation& call) {
  return call.option("file").value_or("users.toml");
}

// One line of stdin, which a terminal does not echo.
Result<std::string> ask_password(Invocation& call, const char* prompt) {
  termios before{};
  const bool is_typed = call.streams.in_is_terminal && ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (is_typed) {
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    call.streams.err << prompt << std::flush;
  }
  std::string line;
  for (char next = 0;
       line.size() <= KVH_MAX_SECRET_BYTES && call.streams.in.get(next) && next != '\n';) {
    line += next;
  }
  if (is_typed) {
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    call.streams.err << '\n';
  }
  if (line.size() > KVH_MAX_SECRET_BYTES) {
    return call.usage("the password is longer than " + exact_size_text(KVH_MAX_SECRET_BYTES));
  }
  auto password = bare_secret(line, "the password on stdin");
  if (!password) return call.usage(password.error().message());
  return password;
}

// Gives the user the credential that the options select, and returns the token, if it is one.
Result<std::string> set_credential(Invocation& call, User& user) {
  if (call.has("password") && call.has("certificate")) {
    return call.usage("give either --password or --certificate, not both");
  }
  if (call.has("certificate")) return std::string();
  if (!call.has("password")) {
    std::string token = users::new_token();
    user.token_sha256 = users::sha256(token);
    return token;
  }
  KVHOST_TRY_ASSIGN(const std::string password, ask_password(call, "Password: "));
  if (call.streams.in_is_terminal && ask_password(call, "Repeat it: ").value_or("") != password) {
    return Status(StatusCode::INVALID_ARGUMENT, "the two passwords differ; nothing was changed");
  }
  KVHOST_TRY_ASSIGN(user.password_argon2id, users::hash_password(password));
  return std::string();
}

// Replaces the user that the first argument names with what `change` makes of it.
Status edit_user(Invocation& call, bool is_new,
                 const std::function<Result<std::optional<User>>(User)>& change) {
  const std::string& name = call.arguments[0];
  std::error_code failure;
  const std::filesystem::path path =
      std::filesystem::weakly_canonical(std::filesystem::absolute(users_path(call)), failure);
  // The file is replaced by a rename, so concurrent edits lock its directory.
  const ScopedFd lock(::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock.is_open()) ::flock(lock.get(), LOCK_EX);
  if (!is_new && !call.has("file") && !std::filesystem::exists(path, failure)) {
    call.streams.err << "For a user that the cluster stores, pass --stored.\n";
  }
  std::string text(users::kEmptyFile);
  if (!is_new || (std::filesystem::exists(path, failure) && file_size(path, failure) != 0)) {
    KVHOST_TRY_ASSIGN(text, read_file(users_path(call), users::kMaxFileBytes));
  }
  KVHOST_TRY_ASSIGN(const std::vector<User> all, users::parse_users(text, users_path(call)));
  const auto old = std::ranges::find(all, name, &User::name);
  if (is_new && old != all.end()) {
    return {StatusCode::CONFLICT, users_path(call) + " already has a user \"" + name +
                                      "\"; `kvctl user rotate` replaces a token or password"};
  }
  if (!is_new && old == all.end()) {
    return {StatusCode::INVALID_ARGUMENT,
            users_path(call) + " has no user \"" + printable(name) +
                "\"; for a user that the cluster stores, pass --stored"};
  }
  KVHOST_TRY_ASSIGN(const std::optional<User> changed, change(is_new ? User() : *old));
  KVHOST_TRY_ASSIGN(text, users::with_user(text, users_path(call), name, changed));
  KVHOST_TRY(write_private_file(path, text));
  const auto is_other_root = [&name](const User& user) {
    return user.name != name && std::ranges::count(user.roles, "root") != 0;
  };
  if (all.empty()) call.streams.err << "This is the first user in " << path.string() << ".\n";
  const bool is_root = changed && std::ranges::count(changed->roles, "root") != 0;
  const bool was_root = !is_new && std::ranges::count(old->roles, "root") != 0;
  if (!is_root && (all.empty() || !changed || was_root) &&
      std::ranges::none_of(all, is_other_root)) {
    call.streams.err << "Warning: no user in this file has the role root.\n";
  }
  if (!call.has("file")) {
    call.streams.err
        << "No node was contacted. For the users of a running cluster, pass --stored.\n";
  }
  return {};
}

void report_change(Invocation& call, const std::string& token) {
  boost::json::object members{{"user", call.arguments[0]}};
  if (!token.empty()) members["token"] = token;
  if (!token.empty() || call.format != Format::kText) call.print(token, members);
  call.streams.err << "Updated " << users_path(call)
                   << ". Copy it to every node, and send each node SIGHUP.\n";
}

// The name and the roles that `user add` or `user update` was given.
Result<User> described_user(Invocation& call) {
  User user{call.arguments[0], call.list_option("role")};
  if (!call.has("stored") && (has_grant_options(call) || call.has("space"))) {
    return call.usage("only a user with --stored can have grants and rights of its own");
  }
  if (user.roles.empty() && !has_grant_options(call)) {
    return call.usage(call.command + (call.has("stored")
                                          ? " needs --role, --read, --write or --right"
                                          : " needs --role ROLE"));
  }
  Status valid = users::check_name(user.name).with_context("NAME");
  for (const std::string& role : user.roles) {
    if (valid.is_ok()) valid = users::check_name(role).with_context("--role");
  }
  if (!valid.is_ok()) return call.usage(valid.message());
  return user;
}

Status run_user_add(Invocation& call) {
  KVHOST_TRY_ASSIGN(User user, described_user(call));
  KVHOST_TRY_ASSIGN(const std::string token, set_credential(call, user));
  if (call.has("stored")) return change_stored_user(call, "add-user", user, token);
  KVHOST_TRY(edit_user(call, true, [&](const User& /*none*/) { return std::optional(user); }));
  report_change(call, token);
  return {};
}

Status run_user_update(Invocation& call) {
  KVHOST_TRY_ASSIGN(const User given, described_user(call));
  if (call.has("stored")) return change_stored_user(call, "update-user", given, {});
  KVHOST_TRY(edit_user(call, false, [&](User old) {
    old.roles = given.roles;
    return std::optional(std::move(old));
  }));
  report_change(call, "");
  return {};
}

Status run_user_rotate(Invocation& call) {
  User fresh{call.arguments[0]};
  KVHOST_TRY_ASSIGN(const std::string token, set_credential(call, fresh));
  if (call.has("stored")) return change_stored_user(call, "rotate-user", fresh, token);
  KVHOST_TRY(edit_user(call, false, [&](User old) -> Result<std::optional<User>> {
    if (!token.empty() && old.token_sha256.empty()) {
      return call.usage("user \"" + old.name +
                        "\" has no token. To set a password, pass --password. To "
                        "give the user a token, remove the user and add it again");
    }
    fresh.roles = std::move(old.roles);
    return std::optional(fresh);
  }));
  report_change(call, token);
  return {};
}

Status run_user_remove(Invocation& call) {
  if (call.has("stored")) return change_stored_user(call, "remove-user", {call.arguments[0]}, {});
  KVHOST_TRY(edit_user(call, false, [](const User& /*old*/) { return std::optional<User>(); }));
  report_change(call, "");
  return {};
}

Status run_user_list(Invocation& call) {
  if (call.has("stored")) return list_stored_users(call);
  KVHOST_TRY_ASSIGN(const std::string text, read_file(users_path(call), users::kMaxFileBytes));
  KVHOST_TRY_ASSIGN(const std::vector<User> all, users::parse_users(text, users_path(call)));
  std::vector<std::vector<std::string>> rows = {{"USER", "ROLES", "LOGIN"}};
  boost::json::array list;
  for (const User& user : all) {
    const char* const login = !user.token_sha256.empty()        ? "token"
                              : !user.password_argon2id.empty() ? "password"
                                                                : "certificate";
    std::string roles;
    for (const std::string& role : user.roles) roles += (roles.empty() ? "" : ",") + role;
    rows.push_back({user.name, roles, login});
    list.push_back(boost::json::object{
        {"name", user.name}, {"roles", boost::json::value_from(user.roles)}, {"login", login}});
  }
  if (call.format == Format::kJson) {
    call.streams.out << boost::json::serialize(boost::json::object{{"users", list}}) << '\n';
  } else {
    call.print_table(rows);
  }
  return {};
}

}  // namespace

std::vector<CommandSpec> user_commands() {
  constexpr std::string_view kGroup = "security";
  constexpr OptionSpec kFile = {"file", "FILE", "the users file (default: users.toml)"};
  constexpr OptionSpec kPassword = {"password", "",
                                    "read a password from stdin instead of creating a token"};
  constexpr OptionSpec kCertificate = {
      "certificate", "", "create no token; the user logs in with a client certificate"};
  constexpr OptionSpec kStored = {"stored", "",
                                  "use the running cluster's users instead of a file"};
  constexpr OptionSpec kRole = {"role", "ROLE[,…]", "the user's roles"};
  const auto with_grants = [](std::vector<OptionSpec> options) {
    for (const OptionSpec& option : grant_options()) options.push_back(option);
    return options;
  };
  return {
      {kGroup, "user add", "NAME",
       "add a user to the cluster or to a users file, and print the user's token", 1, 1,
       with_grants({kStored, kRole, kFile, kPassword, kCertificate}), &run_user_add,
       "Only a hash is kept, so the token cannot be shown again. With --stored, the user works on "
       "all members and shards when the command returns, and can have grants of its own. Otherwise "
       "the command creates or edits the file, which a node reads when it starts and on SIGHUP. "
       "The locks of Redis libraries need the right script."},
      {kGroup, "user update", "NAME", "replace all roles, grants and rights of a user", 1, 1,
       with_grants({kStored, kRole, kFile}), &run_user_update,
       "The user keeps only what the options name. Its token or password stays valid, and the "
       "change also applies to its open connections. Only a user with --stored can have grants and "
       "rights of its own."},
      {kGroup, "user list", "", "list the users", 0, 0, {kStored, kFile}, &run_user_list},
      {kGroup, "user remove", "NAME", "remove a user", 1, 1, {kStored, kFile}, &run_user_remove},
      {kGroup,
       "user rotate",
       "NAME",
       "replace a user's token or password",
       1,
       1,
       {kStored, kFile, kPassword, kCertificate},
       &run_user_rotate,
       "The old token or password stops working, and its connections are closed. For a users file, "
       "that happens when a node reloads it."},
      {kGroup, "role add", "NAME", "store a role in the cluster", 1, 1, grant_options(),
       &run_role_change},
      {kGroup, "role update", "NAME", "replace all grants and rights of a stored role", 1, 1,
       grant_options(), &run_role_change},
      {kGroup, "role list", "", "list the stored roles", 0, 0, {}, &run_role_list},
      {kGroup, "role remove", "NAME", "remove a stored role", 1, 1, {}, &run_role_change},
  };
}

}  // namespace kvhost::kvctl
