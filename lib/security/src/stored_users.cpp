#include "kvhost/security/stored_users.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <stdexcept>
#include <utility>

#include "secrets.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

namespace json = boost::json;

constexpr int64_t kStoredUsersVersion = 1;
constexpr std::size_t kTokenHashDigits = 64;

Status invalid_user(std::string text) { return {StatusCode::INVALID_ARGUMENT, std::move(text)}; }
std::string in_quotes(const std::string& name) { return '"' + support::printable(name) + '"'; }

// This and the two readers below throw if a member has another type.
template <typename T>
T member_or(const json::object& object, const char* name, T fallback = {}) {
  const json::value* const found = object.if_contains(name);
  return found == nullptr ? std::move(fallback) : json::value_to<T>(*found);
}

Result<Role> read_stored_role(const json::object& object) {
  Role role{member_or<std::string>(object, "name"), {}, 0};
  KVHOST_TRY(users::check_name(role.name));
  for (const json::value& item : member_or<json::array>(object, "grants")) {
    const json::object& grant = item.as_object();
    const auto access = member_or<std::string>(grant, "access");
    role.grants.push_back({member_or<uint32_t>(grant, "space"),
                           json::value_to<std::string>(grant.at("prefix")), access == "write"});
    if (role.grants.back().space >= kClientSpaces || (access != "read" && access != "write")) {
      return invalid_user(R"(a grant needs a key space from 0 to 15, and "read" or "write")");
    }
  }
  for (const std::string& name : member_or<std::vector<std::string>>(object, "rights")) {
    role.rights |= right_named(name);
    if (right_named(name) != 0) continue;
    return invalid_user("unknown right " + in_quotes(name) +
                        "; expected monitor, admin, script or shard");
  }
  return role;
}

Result<StoredUser> read_stored_user(const json::object& object) {
  KVHOST_TRY_ASSIGN(Role own, read_stored_role(object));
  users::User login{own.name, member_or<std::vector<std::string>>(object, "roles"),
                    member_or<std::string>(object, "token_sha256"),
                    member_or<std::string>(object, "password_argon2id")};
  for (const std::string& role : login.roles) KVHOST_TRY(users::check_name(role));
  const std::string& token = login.token_sha256;
  const bool is_token_valid =
      token.empty() || (token.size() == kTokenHashDigits &&
                        token.find_first_not_of("0123456789abcdef") == std::string::npos);
  if (!is_token_valid ||
      (!login.password_argon2id.empty() && !users::is_password_hash(login.password_argon2id))) {
    return invalid_user("the hash of the token or the password is malformed");
  }
  return StoredUser{std::move(login), std::move(own)};
}

json::object stored_role_json(const Role& role) {
  json::array grants;
  for (const Grant& grant : role.grants) {
    grants.push_back(json::object{{"prefix", grant.prefix},
                                  {"access", grant.may_write ? "write" : "read"},
                                  {"space", grant.space}});
  }
  json::array rights;
  for (uint32_t rest = role.rights; rest != 0; rest &= rest - 1) {
    rights.emplace_back(std::string(name_of_right(rest)));
  }
  return {{"name", role.name}, {"grants", std::move(grants)}, {"rights", std::move(rights)}};
}

json::object stored_users_json(const StoredUsers& all, bool with_hashes) {
  json::array users;
  for (const auto& [name, user] : all.users) {
    const users::User& login = user.login;
    json::object& one = users.emplace_back(stored_role_json(user.own)).get_object();
    one["roles"] = json::value_from(login.roles);
    if (with_hashes) {
      one["token_sha256"] = login.token_sha256;
      one["password_argon2id"] = login.password_argon2id;
    } else {
      one["login"] = !login.token_sha256.empty()        ? "token"
                     : !login.password_argon2id.empty() ? "password"
                                                        : "certificate";
    }
  }
  json::array roles;
  for (const auto& [name, role] : all.roles) roles.push_back(stored_role_json(role));
  return {{"revision", all.revision}, {"users", std::move(users)}, {"roles", std::move(roles)}};
}

Status check_roles_exist(const StoredUsers& all, const StoredUser& user, const LocalNames& local) {
  for (const std::string& role : user.login.roles) {
    if (role == kRootRole || all.roles.contains(role) || local.roles.contains(role)) continue;
    return invalid_user("there is no role " + in_quotes(role) +
                        "; create it with `kvctl role add`");
  }
  return {};
}

Status add_stored_user(StoredUsers& all, StoredUser user, const LocalNames& local) {
  const std::string name = user.login.name;
  if (all.users.contains(name) || local.users.contains(name)) {
    return {StatusCode::CONFLICT,
            all.users.contains(name)
                ? "the user " + in_quotes(name) +
                      " exists; `kvctl user update --stored` replaces its grants, and `kvctl user "
                      "rotate --stored` its token or password"
                : "this node's users file has a user " + in_quotes(name) + "; choose another name"};
  }
  KVHOST_TRY(check_roles_exist(all, user, local));
  all.users.emplace(name, std::move(user));
  return {};
}

Status change_stored_user(StoredUsers& all, const std::string& action, StoredUser given,
                          const LocalNames& local) {
  if (action == "add-user") return add_stored_user(all, std::move(given), local);
  const std::string& name = given.login.name;
  const auto old = all.users.find(name);
  if (old == all.users.end()) {
    return invalid_user("there is no stored user " + in_quotes(name) +
                        (local.users.contains(name) ? "; that user is in the users file" : ""));
  }
  users::User& login = old->second.login;
  if (action == "remove-user") {
    all.users.erase(old);
  } else if (action == "update-user") {
    KVHOST_TRY(check_roles_exist(all, given, local));
    login.roles = std::move(given.login.roles);
    old->second.own = std::move(given.own);
  } else if (!given.login.token_sha256.empty() && login.token_sha256.empty()) {
    return invalid_user("the user " + in_quotes(name) +
                        " has no token. To set a password, pass --password. To give the user a "
                        "token, remove the user and add it again");
  } else {
    login.token_sha256 = given.login.token_sha256;
    login.password_argon2id = given.login.password_argon2id;
  }
  return {};
}

Status change_stored_role(StoredUsers& all, const std::string& action, const Role& role,
                          const LocalNames& local) {
  const std::string name = in_quotes(role.name);
  const bool is_local = role.name == kRootRole || local.roles.contains(role.name);
  if (action == "add-role" && (is_local || all.roles.contains(role.name))) {
    return {StatusCode::CONFLICT,
            is_local ? "the role " + name + " is built in or defined in this node's configuration"
                     : "the role " + name + " exists; `kvctl role update` replaces its grants"};
  }
  if (action != "add-role" && !all.roles.contains(role.name)) {
    return invalid_user("there is no stored role " + name);
  }
  if (action != "remove-role") {
    all.roles[role.name] = role;
    return {};
  }
  for (const auto& [user_name, user] : all.users) {
    if (std::ranges::count(user.login.roles, role.name) == 0) continue;
    return {StatusCode::CONFLICT, "the user " + in_quotes(user_name) + " has the role " + name +
                                      "; first take it away with `kvctl user update --stored`"};
  }
  all.roles.erase(role.name);
  return {};
}

// No role's name has a colon, and no OAuth scope has a space.
std::string own_role_name(const std::string& user) { return "user: " + user; }

}  // namespace

Result<StoredUsers> StoredUsers::decode(std::string_view record) try {
  StoredUsers all;
  if (record.empty()) return all;
  const json::object root = json::parse({record.data(), record.size()}).as_object();
  if (member_or<int64_t>(root, "version") != kStoredUsersVersion) {
    return Status(StatusCode::FORMAT_UNSUPPORTED,
                  "the stored users have an unknown format version; upgrade kvhost");
  }
  all.revision = member_or<uint64_t>(root, "revision");
  for (const json::value& item : root.at("users").as_array()) {
    const Result<StoredUser> user = read_stored_user(item.as_object());
    if (!user) throw std::invalid_argument("user");
    all.users.emplace(user->login.name, *user);
  }
  for (const json::value& item : root.at("roles").as_array()) {
    const Result<Role> role = read_stored_role(item.as_object());
    if (!role) throw std::invalid_argument("role");
    all.roles.emplace(role->name, *role);
  }
  return all;
} catch (const std::bad_alloc&) {
  throw;
} catch (const std::exception&) {
  return Status(StatusCode::CORRUPTION, "the record of the stored users is malformed");
}

std::string StoredUsers::encode() const {
  json::object root = stored_users_json(*this, /*with_hashes=*/true);
  root["version"] = kStoredUsersVersion;
  return json::serialize(root);
}

std::vector<users::User> StoredUsers::logins() const {
  std::vector<users::User> all;
  all.reserve(users.size());
  for (const auto& [name, user] : users) {
    all.emplace_back(user.login).roles.push_back(own_role_name(name));
  }
  return all;
}

std::vector<Role> StoredUsers::all_roles() const {
  std::vector<Role> all;
  all.reserve(roles.size() + users.size());
  for (const auto& [name, role] : roles) all.push_back(role);
  for (const auto& [name, user] : users) all.emplace_back(user.own).name = own_role_name(name);
  return all;
}

Result<UsersEdit> edit_stored_users(std::string_view record, std::string_view arguments,
                                    const LocalNames& local) try {
  KVHOST_TRY_ASSIGN(StoredUsers all, StoredUsers::decode(record));
  const json::object given = json::parse({arguments.data(), arguments.size()}).as_object();
  const auto action = member_or<std::string>(given, "action", "list");
  if (action == "list") {
    return UsersEdit{std::nullopt, json::serialize(stored_users_json(all, /*with_hashes=*/false))};
  }
  KVHOST_TRY_ASSIGN(StoredUser subject, read_stored_user(given));
  if (action == "add-user" || action == "update-user" || action == "rotate-user" ||
      action == "remove-user") {
    KVHOST_TRY(change_stored_user(all, action, std::move(subject), local));
  } else if (action == "add-role" || action == "update-role" || action == "remove-role") {
    KVHOST_TRY(change_stored_role(all, action, subject.own, local));
  } else {
    return invalid_user("users: unknown action " + in_quotes(action));
  }
  ++all.revision;
  return UsersEdit{all.encode(), json::serialize(json::object{{"revision", all.revision}})};
} catch (const std::bad_alloc&) {
  throw;
} catch (const std::exception&) {
  return invalid_user("users: the arguments are not a JSON object with members of the right types");
}

}  // namespace kvhost::host
