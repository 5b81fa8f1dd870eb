#include "user/stored_users.hpp"

#include <algorithm>
#include <sstream>

#include "cluster/cluster_view.hpp"
#include "json_path.hpp"
#include "kvhost/shell_text.hpp"
#include "kvhost/transport_address.hpp"
#include "kvhost/utf8.hpp"
#include "shard/shard_access.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::chrono::milliseconds kUsersPoll{50};

// The command line joins the values of a repeated --read or --write with zero bytes.
Status add_grants(Invocation& call, const std::string& access, int64_t space,
                  boost::json::array& grants) {
  const auto add = [&](const std::string& prefix) {
    grants.push_back(boost::json::object{{"prefix", prefix}, {"access", access}, {"space", space}});
  };
  if (call.has(access + "-all")) add("");
  if (!call.has(access)) return {};
  const std::string complaint =
      "--" + access + ": expected a prefix in UTF-8; for all keys, pass --" + access + "-all";
  std::istringstream prefixes(call.option(access).value_or("") + '\0');
  for (std::string prefix; std::getline(prefixes, prefix, '\0');) {
    // An unset variable in a script must not grant everything.
    if (prefix.empty() || !is_utf8(prefix)) {
      return call.usage(complaint);
    }
    if (prefix.find('*') != std::string::npos) {
      call.streams.err << "Warning: a prefix is not a pattern, so its * is matched literally.\n";
    }
    if (prefix.find("/,") != std::string::npos) {
      call.streams.err << "Warning: a comma is part of the prefix. For several, repeat --" << access
                       << ".\n";
    }
    add(prefix);
  }
  return {};
}

Result<boost::json::object> subject_of(Invocation& call, const std::string& action) {
  if (const Status valid = users::check_name(call.arguments[0]); !valid) {
    return call.usage(valid.with_context("NAME").message());
  }
  KVHOST_TRY_ASSIGN(const auto space, call.integer_option("space"));
  if (space && (*space < 0 || *space > 15)) return call.usage("--space: expected 0 to 15");
  boost::json::array grants;
  KVHOST_TRY(add_grants(call, "read", space.value_or(0), grants));
  KVHOST_TRY(add_grants(call, "write", space.value_or(0), grants));
  return boost::json::object{{"action", action},
                             {"name", call.arguments[0]},
                             {"grants", std::move(grants)},
                             {"rights", boost::json::value_from(call.list_option("right"))}};
}

// The endpoints of each group of the cluster. The first group keeps the users.
Result<std::vector<std::vector<std::string>>> groups_of(Invocation& call) {
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const client::NodeFacts node, client->node());
  if (!node.is_sharded) return std::vector<std::vector<std::string>>{call.endpoints};
  KVHOST_TRY_ASSIGN(const ShardMap map, current_map(call));
  KVHOST_TRY_ASSIGN(const client::ClientOptions options, call.client_options());
  std::vector<std::vector<std::string>> groups;
  groups.reserve(map.shards.size());
  for (const Shard& shard : map.shards) {
    groups.push_back(addresses_for(shard, "tcp", options.tls != nullptr));
  }
  if (!groups.empty() && !groups.front().empty()) return groups;
  return Status(StatusCode::STARTING, "this node does not know the first shard yet");
}

Invocation at_endpoints(const Invocation& call, const std::vector<std::string>& endpoints) {
  Invocation other(call.streams);
  other.options = call.options;
  other.timeout = call.timeout;
  other.endpoints = endpoints;
  return other;
}

// Returns why the member does not use the revision, or nothing if it does.
std::optional<std::string> wait_for_revision(Member& member, uint64_t revision,
                                             std::chrono::steady_clock::time_point deadline) {
  for (Status failure = member.failure; true;) {
    // The change has removed the very user who runs this command.
    if (failure.code() == StatusCode::UNAUTHENTICATED) return std::nullopt;
    if (!failure.is_ok()) return "it will apply the change when it returns: " + failure.message();
    const auto used = member.status.security.stored_users_revision;
    if (!used) return "it ignores stored users; set [security] stored_users = true there";
    if (*used >= revision) return std::nullopt;
    if (std::chrono::steady_clock::now() >= deadline) return "it is behind its cluster";
    pause_until(std::chrono::steady_clock::now() + kUsersPoll);
    Result<boost::json::value> status =
        ask_section(*member.client, "status", std::chrono::seconds(5));
    if (status) member.set_status(std::move(*status));
    failure = status.status();
  }
}

// A shard whose users have diverged takes no change, although it may have the same revision.
bool keeps_other_users(Invocation& first, Invocation& shard) {
  const auto deadline = std::chrono::steady_clock::now() + shard.timeout;
  for (;; pause_until(std::chrono::steady_clock::now() + kUsersPoll)) {
    const auto ours = first.run_on_node("users", {});
    const auto theirs = shard.run_on_node("users", {});
    // The change may have removed the very user who runs this command.
    if (!ours || !theirs) return false;
    if (text_at(*ours, {"revision"}) == text_at(*theirs, {"revision"}) &&
        array_at(*ours, {"users"}) == array_at(*theirs, {"users"}) &&
        array_at(*ours, {"roles"}) == array_at(*theirs, {"roles"})) {
      return false;
    }
    if (std::chrono::steady_clock::now() >= deadline) return true;
  }
}

Status change_stored(Invocation& call, const boost::json::object& subject,
                     const boost::json::object& result, const std::string& token) {
  KVHOST_TRY_ASSIGN(const auto groups, groups_of(call));
  Invocation first = at_endpoints(call, groups.front());
  KVHOST_TRY_ASSIGN(const boost::json::value answer, first.run_on_node("users", subject));
  call.print(token.empty() ? "OK" : token, result);
  if (!call.streams.out.flush() && !token.empty()) {
    call.streams.err << "kvctl: the change was made, but the token is lost; run `kvctl user rotate "
                     << shell_word(call.arguments[0]) << " --stored`\n";
  }
  const auto revision =
      static_cast<uint64_t>(parse_integer(text_at(answer, {"revision"})).value_or(0));
  for (const std::vector<std::string>& endpoints : groups) {
    Invocation group = at_endpoints(call, endpoints);
    std::vector<Member> members = look_at_cluster(group, call.timeout);
    const auto deadline = std::chrono::steady_clock::now() + call.timeout;
    bool has_revision = false;
    for (Member& member : members) {
      const std::optional<std::string> cause = wait_for_revision(member, revision, deadline);
      has_revision = has_revision || !cause;
      if (!cause) continue;
      call.streams.err << "Warning: the change is not in force on "
                       << (member.endpoint == "-" ? member.expected_node : member.endpoint) << "; "
                       << *cause << '\n';
    }
    if (has_revision && endpoints != groups.front() && keeps_other_users(first, group)) {
      call.streams.err << "Warning: the change is not in force on " << endpoints.front()
                       << "; that shard keeps other users, so see `kvctl shard status`\n";
    }
  }
  return {};
}

std::string joined_texts(const boost::json::array& items) {
  std::string text;
  for (const boost::json::value& item : items)
    (text += text.empty() ? "" : ",") += text_at(item, {});
  return text;
}

std::string grants_text(const boost::json::value& subject) {
  std::string text;
  for (const boost::json::value& grant : array_at(subject, {"grants"})) {
    const std::string space = text_at(grant, {"space"});
    text += (text.empty() ? "" : ", ") + text_at(grant, {"access"}) + " \"" +
            printable(text_at(grant, {"prefix"})) + (space == "0" ? "\"" : "\" in space " + space);
  }
  return text;
}

// `kind` is "users" or "roles".
Status list_stored(Invocation& call, const char* kind, std::vector<std::string> heading) {
  KVHOST_TRY_ASSIGN(const boost::json::value answer, call.run_on_node("users", {}));
  const boost::json::array subjects = array_at(answer, {kind});
  if (call.format == Format::kJson) {
    call.streams.out << boost::json::serialize(boost::json::object{{kind, subjects}}) << '\n';
    return {};
  }
  std::vector<std::vector<std::string>> rows = {std::move(heading)};
  for (const boost::json::value& one : subjects) {
    std::vector<std::string>& row = rows.emplace_back(1, text_at(one, {"name"}));
    if (one.as_object().contains("login")) {
      row.push_back(joined_texts(array_at(one, {"roles"})));
      row.push_back(text_at(one, {"login"}));
    }
    row.push_back(joined_texts(array_at(one, {"rights"})));
    row.push_back(grants_text(one));
  }
  call.print_table(rows);
  return {};
}

}  // namespace

std::vector<OptionSpec> grant_options() {
  return {{"read", "PREFIX", "allow reading the keys with this prefix; it can be repeated"},
          {"write", "PREFIX", "allow reading and writing them; it can be repeated"},
          {"read-all", "", "allow reading all keys"},
          {"write-all", "", "allow reading and writing all keys"},
          {"space", "N", "the key space of these grants (default: 0)"},
          {"right", "RIGHT[,…]", "any of monitor, admin, script and shard"}};
}

bool has_grant_options(const Invocation& call) {
  return std::ranges::any_of(grant_options(), [&](const OptionSpec& option) {
    return option.name != "space" && call.has(std::string(option.name));
  });
}

Status change_stored_user(Invocation& call, const std::string& action, const users::User& user,
                          const std::string& token) {
  if (call.has("file")) return call.usage("--file cannot be used with --stored");
  KVHOST_TRY_ASSIGN(boost::json::object subject, subject_of(call, action));
  subject["roles"] = boost::json::value_from(user.roles);
  subject["token_sha256"] = user.token_sha256;
  subject["password_argon2id"] = user.password_argon2id;
  boost::json::object result{{"user", user.name}};
  if (!token.empty()) result["token"] = token;
  return change_stored(call, subject, result, token);
}

Status list_stored_users(Invocation& call) {
  return list_stored(call, "users", {"USER", "ROLES", "LOGIN", "RIGHTS", "GRANTS"});
}

Status run_role_change(Invocation& call) {
  const std::string verb = call.command.substr(call.command.find(' ') + 1);
  if (verb != "remove" && !has_grant_options(call)) {
    return call.usage(call.command + " needs --read, --write or --right");
  }
  KVHOST_TRY_ASSIGN(const boost::json::object subject, subject_of(call, verb + "-role"));
  return change_stored(call, subject, {{"role", call.arguments[0]}}, {});
}

Status run_role_list(Invocation& call) {
  return list_stored(call, "roles", {"ROLE", "RIGHTS", "GRANTS"});
}

}  // namespace kvhost::kvctl
