// lease grant, renew, revoke, show and list; track; and their rows of the command table.
#include "cluster/cluster_view.hpp"
#include "command_table.hpp"
#include "json_path.hpp"
#include "kvhost/client/lock.hpp"
#include "lease/lock_command.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

Result<int64_t> lease_argument(Invocation& call) {
  if (const auto id = parse_integer(call.arguments[0])) return *id;
  return call.usage(call.command + ": expected the decimal id of a lease, found \"" +
                    printable(call.arguments[0]) + "\"");
}

void print_leases(Invocation& call, const std::vector<LeaseInfo>& leases) {
  std::vector<std::vector<std::string>> rows = {{"ID", "TTL", "REMAINING"}};
  for (const LeaseInfo& lease : leases) {
    rows.push_back({std::to_string(lease.id), human_duration(lease.ttl_ms),
                    human_duration(lease.remaining_ms)});
  }
  call.print_table(rows);
}

Status run_lease_grant(Invocation& call) {
  KVHOST_TRY_ASSIGN(const auto ttl, call.duration_of("lease grant", call.arguments[0]));
  KVHOST_TRY_ASSIGN(const auto id, call.integer_option("id"));
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const LeaseInfo lease, client->grant_lease(ttl, id.value_or(0)));
  call.print(std::to_string(lease.id), http::lease_json(lease));
  return {};
}

Status keep_alive(Invocation& call, client::Client& client, int64_t id) {
  KVHOST_TRY_ASSIGN(const auto lease, client::KeptLease::keep(client, id));
  if (call.streams.err_is_terminal) call.streams.err << "renewing; press Ctrl-C to stop\n";
  for (bool was_alive = true;;) {
    pause_until(std::chrono::steady_clock::now() + std::chrono::milliseconds(100));
    Status failure = lease->last_failure();
    if (failure.code() == StatusCode::KEY_ABSENT) return failure;
    if (std::exchange(was_alive, failure.is_ok()) && !failure.is_ok()) {
      call.streams.err << "kvctl: cannot renew the lease, retrying: " << failure.message() << '\n';
    }
  }
}

Status run_lease_renew(Invocation& call) {
  KVHOST_TRY_ASSIGN(const int64_t id, lease_argument(call));
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  if (call.has("keep-alive")) return keep_alive(call, *client, id);
  KVHOST_TRY_ASSIGN(const LeaseInfo lease, client->renew_lease(id));
  call.print("OK", http::lease_json(lease));
  return {};
}

Status run_lease_revoke(Invocation& call) {
  KVHOST_TRY_ASSIGN(const int64_t id, lease_argument(call));
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY(client->revoke_lease(id));
  call.print("OK", {{"id", id}, {"revoked", true}});
  return {};
}

Status run_lease_show(Invocation& call) {
  KVHOST_TRY_ASSIGN(const int64_t id, lease_argument(call));
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const LeaseInfo lease, client->describe_lease(id, call.has("keys")));
  if (call.format != Format::kJson) {
    print_leases(call, {lease});
    for (const LeaseKey& one : lease.keys) {
      call.streams.out << printable(one.key)
                       << (one.space == 0 ? "" : "\tspace " + std::to_string(one.space)) << '\n';
    }
    return {};
  }
  call.print("", http::lease_json(lease, call.has("keys")));
  return {};
}

Status run_lease_list(Invocation& call) {
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const std::vector<LeaseInfo> leases, client->list_leases());
  if (call.format != Format::kJson) {
    print_leases(call, leases);
    return {};
  }
  call.print("", http::lease_list_json(leases));
  return {};
}

// Such a transport would track the space again, but its keys would have lost their revisions.
Status check_no_transport_tracks(Invocation& call, int64_t space) {
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const auto status, ask_section(*client, "status", call.timeout));
  for (const auto& transport : from_json<NodeStatus>(status).transports) {
    if (transport.info.tracked_space != space) continue;
    return {StatusCode::CONFLICT, "the transport " + transport.name +
                                      " needs this space to be tracked; remove it from the "
                                      "configuration of every member first"};
  }
  return {};
}

Status run_track(Invocation& call) {
  KVHOST_TRY_ASSIGN(const auto space, call.integer_option("space"));
  if (call.has("off")) KVHOST_TRY(check_no_transport_tracks(call, space.value_or(0)));
  const boost::json::object arguments{{"space", space.value_or(0)},
                                      {"action", call.has("off") ? "off" : "on"}};
  KVHOST_TRY_ASSIGN(const boost::json::value answer, call.run_on_node("track", arguments));
  call.print("OK", answer.as_object());
  return {};
}

}  // namespace

std::vector<CommandSpec> lease_commands() {
  constexpr std::string_view kGroup = "leases";
  return {
      {kGroup,
       "lease grant",
       "TTL",
       "create a lease, and print its id",
       1,
       1,
       {{"id", "N", "use this id instead of a random one"}},
       &run_lease_grant,
       "TTL is a duration of at least 1s. Attach keys with `kvctl put --lease ID`."},
      {kGroup,
       "lease renew",
       "ID",
       "give a lease its whole TTL again",
       1,
       1,
       {{"keep-alive", "", "keep renewing it until it is revoked or kvctl is stopped"}},
       &run_lease_renew,
       "Exits with code 3 if the lease has ended."},
      {kGroup,
       "lease revoke",
       "ID",
       "end a lease and delete its keys",
       1,
       1,
       {},
       &run_lease_revoke},
      {kGroup,
       "lease show",
       "ID",
       "print a lease's TTL and remaining time",
       1,
       1,
       {{"keys", "", "also list its keys"}},
       &run_lease_show},
      {kGroup, "lease list", "", "list the leases", 0, 0, {}, &run_lease_list},
      {kGroup,
       "lock",
       "NAME -- COMMAND…",
       "run a command while holding a lock",
       2,
       SIZE_MAX,
       {{"ttl", "DURATION", "how long the lock outlives a crash of kvctl (default: 10s)"},
        {"wait", "DURATION", "give up after this time (default: wait until the lock is free)"},
        {"no-wait", "", "give up if the lock is held"}},
       &run_lock,
       "The command gets the fencing version in KVHOST_LOCK_VERSION, and the lock's key in "
       "KVHOST_LOCK_KEY. kvctl exits with the command's code, or with 6 if it gave up. If it "
       "cannot "
       "renew the lock, it stops the command before the lock expires, and exits with 3."},
      {kGroup,
       "track",
       "",
       "make expired keys cause delete events",
       0,
       0,
       {{"space", "N", "the key space (default: 0)"},
        {"off", "", "end the tracking, and delete the recorded facts"}},
       &run_track,
       "Applies to all members, and to the keys that are written afterwards. The etcd transport "
       "turns tracking on by itself."},
  };
}

}  // namespace kvhost::kvctl
