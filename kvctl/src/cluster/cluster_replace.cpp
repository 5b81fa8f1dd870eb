// cluster replace: executes the steps of replacement_plan.hpp, and reports what it has done.
#include <algorithm>
#include <chrono>
#include <set>
#include <tuple>

#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "cluster/replacement_plan.hpp"
#include "diagnosis/change_steps.hpp"
#include "json_path.hpp"
#include "kvhost/address.hpp"
#include "kvhost/time_text.hpp"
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
      std::vector<Member> members = look();
      if (const Status mixed = choose_working_cluster(members); !mixed) return failure(mixed);
      const Result<ReplacementStep> step = plan(members);
      if (!step && is_repetition(step.error(), members)) continue;
      if (!step) return failure(step.error());
      confirm_changes(*step);
      if (step->action == ReplacementStep::Action::kFinish) return finish(*step->leader);
      const bool is_blocked = step->action == ReplacementStep::Action::kLookAgain;
      has_begun_ = has_begun_ || !is_blocked;
      if (const Status executed = execute(*step); !executed) return failure(executed);
      const auto next = std::chrono::steady_clock::now() + kPauseBetweenLooks;
      // A copy takes as long as the database demands, so by default only other waits count.
      if (step->is_receiving && !call_.has("wait")) start = next;
      if (!has_begun_ && next - start >= std::min(wait, std::max(call_.timeout, kSettlingTime))) {
        if (is_repetition(step->obstacle, members)) continue;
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
    std::vector<Member> members = look_at_responsive(call_, call_.timeout);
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
      return !member.reached() && !rejects_us(member);
    };
    if (!has_begun_ || !std::ranges::all_of(members, is_silent)) {
      return plan_replacement(members, state_);
    }
    return ReplacementStep{.action = ReplacementStep::Action::kLookAgain,
                           .obstacle = nobody_answers(members)};
  }

  Result<support::LastReplacement> ask_for_record(const Member& leader,
                                                  const boost::json::object& arguments = {}) const {
    client::CallOptions options;
    options.timeout = call_.timeout;
    KVHOST_TRY_ASSIGN(const auto text,
                      leader.client->command("replacement", serialize(arguments), options));
    boost::system::error_code ignored;
    auto last = from_json<support::LastReplacement>(boost::json::parse(text, ignored));
    if (last.old_id != state_.old_id || last.new_id != state_.new_id) last.finished.reset();
    return last;
  }

  static bool is_too_old(const Status& failure) {
    return failure.code() == StatusCode::UNKNOWN_ROUTE ||
           failure.code() == StatusCode::NOT_SUPPORTED;
  }

  // Under the same id, only the record shows that a healthy member is the new one.
  bool is_repetition(const Status& refusal, std::vector<Member>& members) {
    if (refusal.reason() != kMemberIsHealthy || state_.old_id != state_.new_id) return false;
    finished_ =
        ask_for_record(*best_member(members, {})).value_or(support::LastReplacement()).finished;
    state_.is_old_gone = finished_ && finished_->is_recent();
    return state_.is_old_gone;
  }

  Status finish(const Member& leader) {
    if (removal_ != Change::kNotMade || addition_ != Change::kNotMade || state_.was_new_joining)
      return report_success();
    const auto last = ask_for_record(leader);
    if (is_too_old(last.status())) return report_success();
    if (!last) return failure(last.error());
    finished_ = last->finished;
    // Two different ids cannot mean a later replacement, so their record counts at any age.
    if (finished_ && (state_.old_id != state_.new_id || finished_->is_recent()))
      return report_success();
    return failure({StatusCode::CONFLICT,
                    state_.new_id + " is already a member, but the cluster has not just replaced " +
                        state_.old_id + " with it; check the ids with `kvctl cluster status`"});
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
        // A failure costs only the answer to a later repetition, so it does not delay the repair.
        if (!is_recorded_) {
          const Status recorded =
              ask_for_record(*step.leader, {{"old_id", state_.old_id}, {"new_id", state_.new_id}})
                  .status();
          is_recorded_ = recorded.is_ok() || is_too_old(recorded);
        }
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
        if (is_tls_failure(status)) return status;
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
    if (done.empty() && finished_) {
      return why.with_message(why.message() + ". The last such replacement finished at " +
                              utc_time_text(finished_->unix_ms) + ". Nothing was changed");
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
    boost::json::object answer{{"old", state_.old_id},
                               {"new", state_.new_id},
                               {"removed", has_removed},
                               {"added", has_added}};
    if (finished_ && !has_removed && !has_added) {
      const std::string time = utc_time_text(finished_->unix_ms);
      text = "OK, the replacement of " + state_.old_id + " with " + state_.new_id +
             " had already finished at " + time + ".";
      answer["finished_at"] = time;
    }
    call_.print(text, answer);
    return {};
  }

  Invocation& call_;
  Replacement state_;
  Change removal_ = Change::kNotMade;
  Change addition_ = Change::kNotMade;
  bool has_begun_ = false;  // all checks have passed once
  bool is_recorded_ = false;
  std::optional<support::FinishTime> finished_;  // of an earlier run with the same ids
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
