// cluster replace: executes the steps of replacement_plan.hpp, and reports what it has done.
#include <algorithm>
#include <chrono>
#include <set>
#include <tuple>

#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "cluster/replacement_plan.hpp"
#include "kvhost/address.hpp"
#include "kvhost/transport_address.hpp"
#include "shard/shard_access.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::chrono::milliseconds kDefaultReplaceWait = std::chrono::hours(1);
// Longer than an election, and than the members take to notice that one has died.
constexpr std::chrono::milliseconds kSettlingTime = std::chrono::seconds(5);
constexpr std::chrono::milliseconds kPauseBetweenLooks{200};

Status aim_at_shard(Invocation& call, const std::string& id) {
  KVHOST_TRY_ASSIGN(const ShardMap map, current_map(call));
  KVHOST_TRY_ASSIGN(const client::ClientOptions options, call.client_options());
  const auto shard = std::ranges::find(map.shards, id, &Shard::id);
  if (shard == map.shards.end()) {
    return {StatusCode::INVALID_ARGUMENT, "--shard: the cluster has no shard \"" + id + "\""};
  }
  call.endpoints = addresses_for(*shard, "tcp", options.tls != nullptr);
  if (!call.endpoints.empty()) return {};
  return {StatusCode::CONNECTION_FAILED,
          "the addresses of " + id + " are unknown; pass one with --endpoint, and omit --shard"};
}

class ReplaceJob {
 public:
  ReplaceJob(Invocation& call, Replacement state) : call_(call), state_(std::move(state)) {}

  Status run(std::chrono::milliseconds wait) {
    auto start = std::chrono::steady_clock::now();
    while (true) {
      const std::vector<Member> members = look();
      if (const Status mixed = check_one_cluster(members); !mixed) return failure(mixed);
      const Result<ReplacementStep> step = plan(members);
      if (!step) return failure(step.error());
      confirm_changes(*step);
      if (step->action == ReplacementStep::Action::kFinish) return report_success();
      const bool is_blocked = step->action == ReplacementStep::Action::kLookAgain;
      has_begun_ = has_begun_ || !is_blocked;
      if (const Status executed = execute(*step); !executed) return failure(executed);
      const auto next = std::chrono::steady_clock::now() + kPauseBetweenLooks;
      // A copy takes as long as the database demands, so by default only other waits count.
      if (step->is_receiving && !call_.has("wait")) start = next;
      if (!has_begun_ && next - start >= std::min(wait, std::max(call_.timeout, kSettlingTime))) {
        return failure(step->obstacle);
      }
      if (next - start >= wait) {
        return failure(is_blocked ? step->obstacle
                                  : Status(StatusCode::OUTCOME_UNKNOWN,
                                           "the replacement did not finish within --wait")
                                        .with_reason(kCanBeContinued));
      }
      pause_until(next);
    }
  }

 private:
  // kUnknown: the command was sent, but its answer did not arrive.
  enum class Change : uint8_t { kNotMade, kUnknown, kMade };

  // The given endpoint may be the member that is about to stop.
  std::vector<Member> look() {
    std::vector<Member> members = look_at_cluster(call_, call_.timeout);
    for (const Member& member : members) {
      if (member.reached() && std::ranges::count(call_.endpoints, member.endpoint) == 0) {
        call_.endpoints.push_back(member.endpoint);
      }
    }
    return members;
  }

  // A replacement that has begun waits through an outage, because a second run cannot always
  // distinguish the new member from the old one.
  Result<ReplacementStep> plan(const std::vector<Member>& members) {
    const auto is_silent = [](const Member& member) {
      return !member.reached() && member.failure.code() != StatusCode::UNAUTHENTICATED &&
             member.failure.code() != StatusCode::FORBIDDEN;
    };
    if (!has_begun_ || !std::ranges::all_of(members, is_silent)) {
      return plan_replacement(members, state_);
    }
    return ReplacementStep{.action = ReplacementStep::Action::kLookAgain,
                           .obstacle = nobody_answers(members)};
  }

  void confirm_changes(const ReplacementStep& step) {
    if (removal_ == Change::kUnknown && state_.is_old_gone) removal_ = Change::kMade;
    if (addition_ == Change::kUnknown && state_.goal_index) addition_ = Change::kMade;
    if (removal_ == Change::kMade) say("Removed " + state_.old_id + ".");
    if (step.action == ReplacementStep::Action::kLookAgain && has_begun_) {
      say("Waiting: " + step.obstacle.message());
    }
  }

  Status execute(const ReplacementStep& step) {
    switch (step.action) {
      case ReplacementStep::Action::kRemove:
        // The leader checks the quorum again, because another operator may be changing the members.
        KVHOST_TRY(
            order(step, "remove", {{"node", state_.old_id}, {"keep_quorum", true}}, removal_));
        state_.is_old_gone = removal_ == Change::kMade;
        break;
      case ReplacementStep::Action::kAdd:
        say("Adding " + state_.new_id + " at " + state_.address +
            ". If it is not running, start it now with an empty data directory.");
        return order(step, "add", {{"node", state_.new_id}, {"address", state_.address}},
                     addition_);
      case ReplacementStep::Action::kAwaitCopy:
        say("Waiting until " + state_.new_id + " has caught up.");
        if (!step.problem.empty()) say("Waiting: " + step.problem);
        break;
      case ReplacementStep::Action::kLookAgain:
      case ReplacementStep::Action::kFinish:
        break;
    }
    return {};
  }

  // Fails only if repeating the command cannot help.
  Status order(const ReplacementStep& step, const std::string& name,
               const boost::json::object& arguments, Change& change) {
    client::CallOptions options;
    // With leader-follower, `add` returns only after the copy, which goes on after a timeout.
    options.timeout = std::min(call_.timeout, kSettlingTime);
    Status status =
        step.leader->client->command("cluster-" + name, serialize(arguments), options).status();
    switch (status.code()) {
      case StatusCode::OK:
        change = Change::kMade;
        return {};
      case StatusCode::OUTCOME_UNKNOWN:
        change = Change::kUnknown;
        return {};
      case StatusCode::UNAUTHENTICATED:
      case StatusCode::FORBIDDEN:
      case StatusCode::INVALID_ARGUMENT:
      case StatusCode::NOT_SUPPORTED:
      case StatusCode::UNKNOWN_ROUTE:
      case StatusCode::CONFIG_ERROR:
        return status;
      default:
        say(removal_ == Change::kMade
                ? "Waiting: " + state_.old_id + " is removed, but " + state_.new_id +
                      " is not added yet. The last attempt: " + status.message()
                : "Waiting: " + status.message());
        return {};
    }
  }

  void say(const std::string& line) {
    if (said_.insert(line).second) call_.streams.err << line << '\n' << std::flush;
  }

  Status failure(const Status& why) const {
    std::string done;
    for (const auto& [change, id, verb] : {std::tuple(removal_, state_.old_id, " removed"),
                                           std::tuple(addition_, state_.new_id, " added")}) {
      if (change == Change::kNotMade) continue;
      done += (done.empty() ? "" : ", and ") + id +
              (change == Change::kMade ? " was" : " may have been") + verb;
    }
    if (done.empty() && has_begun_ && !state_.is_old_seen) {
      return why.with_message(why.message() + ". " + state_.old_id +
                              " is not a member, and this run has changed nothing");
    }
    if (done.empty()) return why.with_message(why.message() + ". Nothing was changed");
    return why.with_message(why.message() + ". So far, " + done).with_reason(kCanBeContinued);
  }

  Status report_success() {
    const bool has_removed = removal_ == Change::kMade;
    const bool has_added = addition_ == Change::kMade;
    std::string text = "OK, " + state_.new_id +
                       (has_added ? " has joined" : " was already a member") +
                       " and has caught up.";
    if (state_.old_id != state_.new_id) {
      text += " " + state_.old_id + (has_removed ? " was removed." : " was not a member.");
      if (!has_removed && has_added) {
        say("Warning: this run has removed nobody. If " + state_.old_id +
            " is mistyped, `kvctl cluster status` shows the member that is left to remove.");
      }
    }
    call_.print(text, {{"old", state_.old_id},
                       {"new", state_.new_id},
                       {"removed", has_removed},
                       {"added", has_added}});
    return {};
  }

  Invocation& call_;
  Replacement state_;
  Change removal_ = Change::kNotMade;
  Change addition_ = Change::kNotMade;
  bool has_begun_ = false;  // all checks have passed once
  std::set<std::string> said_;
};

}  // namespace

Status run_cluster_replace(Invocation& call) {
  Replacement state;
  state.old_id = call.arguments[0];
  state.new_id = call.option("with").value_or(state.old_id);
  if (state.old_id.empty() || state.new_id.empty()) return call.usage("a node id cannot be empty");
  if (!call.has("address")) return call.usage("cluster replace needs --address");
  state.address = *call.option("address");
  const auto address = Address::parse(state.address);
  if (!address) return call.usage("--address: " + address.error().message());
  if (address->port == 0 || address->host.empty() || address->host == "0.0.0.0" ||
      address->host == "::") {
    return call.usage("--address: expected the host and port at which the members reach the node");
  }
  KVHOST_TRY_ASSIGN(const auto wait, call.duration_option("wait"));
  if (const auto shard = call.option("shard")) KVHOST_TRY(aim_at_shard(call, *shard));
  return ReplaceJob(call, std::move(state)).run(wait.value_or(kDefaultReplaceWait));
}

}  // namespace kvhost::kvctl
