// cluster change-strategy: leads the members through the steps of docs/formats/strategy-change.md.
#include <algorithm>
#include <chrono>
#include <future>
#include <random>
#include <utility>

#include "cluster/change_checks.hpp"
#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "json_path.hpp"
#include "kvhost/time_text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

using support::ChangeRequest;
using support::ChangeStatus;
using support::ChangeStep;
using support::OrderedStep;

constexpr const char* kMayBeUnfinished =
    "Nothing was changed by this run. An earlier one may be unfinished, so start all members, and "
    "repeat the command with all their endpoints";

class ChangeDriver {
 public:
  explicit ChangeDriver(Invocation& call) : call_(call) {}
  Status run();

 private:
  using Time = std::chrono::steady_clock;
  // A member gives up on a step sooner, so this limit is for one that hangs.
  static constexpr std::chrono::seconds kStepTimeout{5};
  static constexpr std::chrono::milliseconds kPollPause{100};

  template <typename Answer>
  Result<Answer> send(Participant& to, ChangeStep step, ChangeRequest request,
                      std::chrono::milliseconds timeout = kStepTimeout) const;
  // Sends the step to all members concurrently, and returns the first failure.
  Status send_to_all(ChangeStep step, const ChangeRequest& request,
                     std::chrono::milliseconds timeout = kStepTimeout);
  Status prepare(const std::string& leader);
  Status seal_and_commit(Participant& leader);
  Status continue_change();
  Status check_has_finished(Participant& one) const;
  Status finish();
  Status report_earlier_change(const Status& refusal);

  Invocation& call_;
  std::vector<Participant> all_;
  std::chrono::milliseconds wait_{};
  uint64_t id_ = 0;
  bool is_unedited_ = false;  // every member's file names the strategy that it runs
};

Status with_suffix(const Status& failure, const std::string& sentence) {
  std::string message = failure.message();
  if (message.ends_with('.')) message.pop_back();
  return failure.with_message(message + ". " + sentence);
}

template <typename Answer>
Result<Answer> ChangeDriver::send(Participant& to, ChangeStep step, ChangeRequest request,
                                  std::chrono::milliseconds timeout) const {
  if (to.member.client == nullptr) return to.member.failure.with_context(to.name());
  request.step = name_of(step);
  if (id_ != 0) request.id = id_;
  client::CallOptions options;
  options.timeout = timeout;
  const auto text = to.member.client->command("change-strategy",
                                              json::serialize(support::to_json(request)), options);
  if (text.status().code() == StatusCode::UNKNOWN_ROUTE) {
    return Status(StatusCode::NOT_SUPPORTED,
                  to.name() + " is too old for this command; upgrade it to kvhost 0.4.0");
  }
  if (!text) return text.error().with_context(to.name());
  boost::system::error_code ignored;
  return from_json<Answer>(json::parse(*text, ignored));
}

Status ChangeDriver::send_to_all(ChangeStep step, const ChangeRequest& request,
                                 std::chrono::milliseconds timeout) {
  const auto ask = [&](Participant* one) -> Status {
    KVHOST_TRY_ASSIGN(one->state, send<ChangeStatus>(*one, step, request, timeout));
    return {};
  };
  std::vector<std::future<Status>> answers;
  answers.reserve(all_.size());
  for (Participant& one : all_) answers.push_back(std::async(std::launch::async, ask, &one));
  for (auto& pending : answers) KVHOST_TRY(pending.get());
  return {};
}

Status ChangeDriver::prepare(const std::string& leader) {
  const auto keep = call_.option("keep");
  const ChangeRequest request{.leader = leader, .keep = keep};
  const auto prepare_all = [&]() -> Status {
    for (Participant& one : all_) KVHOST_TRY(check_is_ready(one, call_.timeout));
    std::vector<Status> unchanged;
    // The step loads new plugins, so one that crashes must cost only one follower.
    for (const bool is_leader : {false, true}) {
      for (Participant& one : all_) {
        if (one.state.leads != is_leader) continue;
        auto section = send<support::PreparedSection>(one, ChangeStep::kPrepare, request, wait_);
        if (section.status().reason() == support::kStrategyIsUnchanged) {
          unchanged.push_back(section.error());
          continue;
        }
        KVHOST_TRY_ASSIGN(one.section, std::move(section));
      }
    }
    is_unedited_ = unchanged.size() == all_.size();
    if (!unchanged.empty()) return unchanged.front();
    return check_sections_agree(all_);
  };
  KVHOST_TRY(prepare_all());
  if (!call_.streams.in_is_terminal || call_.has("yes")) return {};
  const auto target = [this] { return all_.front().section.shared.plugin; };
  const std::string shown = target();
  KVHOST_TRY(call_.confirm("Change " + id_list(all_.front().state.members) + " from " +
                           all_.front().state.strategy + " to " + shown +
                           (keep ? ", and retire every member except " + *keep : "") +
                           "? Clients pause briefly."));
  // The operator may have taken long to answer.
  KVHOST_TRY(prepare_all());
  if (target() == shown) return {};
  return {StatusCode::CONFLICT, "the configuration was edited again"};
}

// Without a commit, the outcome of a step that has timed out does not matter.
Status uncommitted(const Status& failure, const std::string& suffix) {
  if (failure.code() != StatusCode::OUTCOME_UNKNOWN) return with_suffix(failure, suffix);
  return {StatusCode::DEADLINE_EXCEEDED,
          "a member has not stored the change in time; check the members' disks and connections "
          "with `kvctl doctor`. " +
              suffix};
}

Status ChangeDriver::seal_and_commit(Participant& leader) {
  const std::string unchanged = "The strategy was not changed";
  const std::string unsure = unchanged + ", and a leader ends any pause within 5 s";
  const auto sealed = send<OrderedStep>(leader, ChangeStep::kSeal, {});
  if (!sealed) return uncommitted(sealed.error(), unsure);
  const ChangeRequest seal{.version = sealed->version};
  if (const Status confirmed = send_to_all(ChangeStep::kConfirm, seal); !confirmed) {
    return uncommitted(confirmed,
                       send<OrderedStep>(leader, ChangeStep::kAbort, seal) ? unchanged : unsure);
  }
  const Status committed = send<OrderedStep>(leader, ChangeStep::kCommit, {}).status();
  if (committed) return {};
  if (committed.code() == StatusCode::CONFLICT) return with_suffix(committed, unsure);
  if (send<OrderedStep>(leader, ChangeStep::kAbort, seal)) return uncommitted(committed, unchanged);
  return Status(StatusCode::OUTCOME_UNKNOWN,
                "the change may or may not have been committed: " + committed.message())
      .with_reason(kCanBeContinued);
}

// Only a member that has applied the commit, or has converted its data, proves the commit.
Status ChangeDriver::continue_change() {
  const bool is_committed = std::ranges::any_of(all_, [&](const Participant& one) {
    return one.state.completed == id_ || (one.state.sealed == id_ && one.state.committed);
  });
  if (is_committed) return finish();
  return {StatusCode::CONFLICT,
          "another change of the strategy is in progress, and no reachable member has its commit. "
          "A leader aborts it within 5 s. If it lasts, start all members, list them all with "
          "--endpoint, and promote one if none leads. If the others are lost or have retired, run "
          "`kvctl cluster recover` on a stopped member"};
}

Status ChangeDriver::check_has_finished(Participant& one) const {
  auto state = send<ChangeStatus>(one, ChangeStep::kStatus, {});
  if (one.state.retires && state.status().code() == StatusCode::CONNECTION_FAILED) return {};
  KVHOST_TRY_ASSIGN(one.state, std::move(state));
  if (one.state.completed != id_) {
    KVHOST_TRY(send<ChangeStatus>(one, ChangeStep::kLeave, {}).status());
    return {StatusCode::STARTING, one.name() + " has not restarted yet"};
  }
  KVHOST_TRY(check_is_ready(one, kStepTimeout));
  if (!one.state.forming) return {};
  return {StatusCode::STARTING, one.name() + " has not applied a write of the new strategy yet"};
}

Status ChangeDriver::finish() {
  Status relayed = send_to_all(ChangeStep::kLeave, {});
  // On a sole node, this step is the decision. Otherwise it is repeated below.
  const bool is_decision = all_.size() == 1 && all_.front().is_prepared();
  if (is_decision && relayed.code() == StatusCode::CONFLICT) return relayed;
  // A member that this command never reached cannot hold up the others.
  std::stable_partition(all_.begin(), all_.end(),
                        [](const Participant& one) { return one.has_answered(); });
  const auto deadline = Time::now() + wait_;
  std::vector<std::string> kept;
  std::vector<std::string> retired;
  std::string strategy;
  for (Participant& one : all_) {
    for (Status done = check_has_finished(one); !done; done = check_has_finished(one)) {
      if (Time::now() >= deadline || one.member.client == nullptr) {
        return Status(StatusCode::OUTCOME_UNKNOWN,
                      "the change has not finished: " + done.message() +
                          ". If a member has stopped, correct the error in its log and start it")
            .with_reason(kCanBeContinued);
      }
      pause_until(Time::now() + kPollPause);
    }
    (one.state.retires ? retired : kept).push_back(one.name());
    if (!one.state.retires) strategy = one.state.strategy;
  }
  std::ranges::sort(kept);
  std::ranges::sort(retired);
  const bool lists_others =
      all_.size() == 1 && std::ranges::any_of(all_.front().section.peers, [&](const auto& peer) {
        return peer.first != all_.front().name();
      });
  call_.print(
      "The replication strategy is now " + strategy + " on " + id_list(kept) + "." +
          (lists_others ? " Its peers are not members yet; add each with `kvctl cluster add`."
                        : "") +
          (retired.empty() ? "" : " These members have retired: " + id_list(retired) + "."),
      {{"strategy", strategy},
       {"members", json::value_from(kept)},
       {"retired", json::value_from(retired)}});
  return {};
}

// Unedited files mean either that the command is a repetition, or that the operator forgot them.
Status ChangeDriver::report_earlier_change(const Status& refusal) {
  const ChangeStatus& last = std::ranges::max_element(all_, {}, [](const Participant& one) {
                               return one.state.finished ? one.state.finished->unix_ms : 0;
                             })->state;
  if (!last.finished) return with_suffix(refusal, "Nothing was changed");
  const std::string time = utc_time_text(last.finished->unix_ms);
  const auto keep = call_.option("keep");
  if (!last.finished->is_recent() || (keep && last.members != std::vector{*keep})) {
    return with_suffix(refusal, "The last change finished at " + time + ". Nothing was changed");
  }
  call_.print("The replication strategy is now " + last.strategy + " on " + id_list(last.members) +
                  ". That change had already finished at " + time +
                  "; to make another, edit [replication] first.",
              {{"strategy", last.strategy},
               {"members", json::value_from(last.members)},
               {"retired", json::array()},
               {"finished_at", time}});
  return {};
}

Status ChangeDriver::run() {
  KVHOST_TRY_ASSIGN(const auto wait, call_.duration_option("wait"));
  wait_ = wait.value_or(std::chrono::minutes(1));
  std::vector<Member> members = look_at_cluster(call_, call_.timeout);
  if (best_member(members, {}) == nullptr)
    return with_suffix(nobody_answers(members), kMayBeUnfinished);
  const Status is_one_cluster = check_one_cluster(members);
  const std::string cause = is_one_cluster ? stranded_member_advice(members) : "";
  for (Member& member : members) all_.push_back({std::move(member), {}, {}});
  drop_surplus(all_);
  const Status answered = send_to_all(ChangeStep::kStatus, {}, call_.timeout);
  drop_surplus(all_);
  for (const Participant& one : all_) {
    if (one.state.sealed != 0) id_ = one.state.sealed;
    if (id_ == 0 && one.state.forming) id_ = one.state.completed;
  }
  if (id_ != 0) return continue_change();

  // Every JSON parser reads a number of 53 bits exactly.
  std::random_device random;
  id_ = std::uniform_int_distribution<uint64_t>(1, (uint64_t{1} << 53) - 1)(random);
  Participant* leader = nullptr;
  Status prepared = [&]() -> Status {
    KVHOST_TRY(answered);
    KVHOST_TRY(is_one_cluster);
    KVHOST_TRY_ASSIGN(leader, leader_of_whole_cluster(all_));
    return prepare(leader->name());
  }();
  if (prepared.code() == StatusCode::CANCELLED) return prepared;
  if (!answered && cause.empty())
    return with_suffix(answered, answered.code() == StatusCode::CONNECTION_FAILED
                                     ? kMayBeUnfinished
                                     : "Nothing was changed");
  if (!prepared && is_unedited_) return report_earlier_change(prepared);
  if (!prepared) {
    return with_suffix(prepared,
                       cause.empty() ? "Nothing was changed" : "Nothing was changed. " + cause);
  }
  if (all_.size() > 1) KVHOST_TRY(seal_and_commit(*leader));
  return finish();
}

}  // namespace

Status run_cluster_change_strategy(Invocation& call) { return ChangeDriver(call).run(); }

}  // namespace kvhost::kvctl
