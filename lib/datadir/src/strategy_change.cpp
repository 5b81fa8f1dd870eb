#include "kvhost/datadir/strategy_change.hpp"

#include <algorithm>
#include <future>
#include <memory>
#include <utility>

#include "admin/command_arguments.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/datadir/peer_probe.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/clock.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {
namespace {

// How long clients wait for a kvctl that has died before the commit.
constexpr std::chrono::seconds kSealPatience{5};
// After the commit, the leader stays for this long so that its followers learn of it.
constexpr std::chrono::seconds kCommitLinger{1};
constexpr std::chrono::seconds kChangeRetryPause{1};
constexpr std::chrono::nanoseconds kChangeStepLimit = std::chrono::seconds(4);

Status change_conflict(std::string message) { return {StatusCode::CONFLICT, std::move(message)}; }

kvh_call change_call() {
  return internal_call(monotonic_ns() + static_cast<uint64_t>(kChangeStepLimit.count()));
}

bool is_transition(ChangeState from, ChangeState to) {
  using enum ChangeState;
  switch (to) {
    case kIdle:
      return from == kConfirmed || from == kForming;
    case kPrepared:
    case kConfirmed:
      return from == kIdle || from == kPrepared || from == kConfirmed;
    case kCommitted:
      return from == kConfirmed;
    case kLeaving:
      return from == kCommitted || from == kClosingAlone;
    case kLeavingAlone:
      return from == kPrepared;
    case kClosingAlone:
      return from == kLeavingAlone;
    case kForming:
      return from == kIdle;
  }
  return false;
}

Result<support::ChangeRequest> parse_change_request(std::string_view text) {
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("change-strategy", text,
                                            {"step", "id", "leader", "keep", "version"}));
  support::ChangeRequest request;
  KVHOST_TRY_ASSIGN(request.step, arguments.required_text("step"));
  KVHOST_TRY_ASSIGN(request.id, arguments.number("id", 0, INT64_MAX));
  KVHOST_TRY_ASSIGN(request.version, arguments.number("version", 0, UINT64_MAX));
  KVHOST_TRY_ASSIGN(request.keep, arguments.text("keep"));
  if (request.step == name_of(support::ChangeStep::kPrepare)) {
    KVHOST_TRY_ASSIGN(request.leader, arguments.required_text("leader"));
  }
  return request;
}

}  // namespace

StrategyChange::StrategyChange(Parts parts, const std::optional<ChangeRecord>& record)
    : with_(std::move(parts)) {
  if (!with_.running) {
    standalone_ = SealState::read(with_.engine).value_or(SealState());
    standalone_.change = 0;  // the procedure for a stopped cluster can leave a seal behind
    return;
  }
  section_.emplace(with_.files, with_.data_dir, *with_.running, with_.running_section);
  if (!record) return;
  KVHOST_ASSERT(record->phase != ChangePhase::kCommitted, "a committed change was not converted");
  if (record->phase == ChangePhase::kConfirmed) {
    change_ = *record;
    move_to(ChangeState::kConfirmed);
    return;
  }
  with_.running->state.base().set(
      record->id, record->leader, record->members,
      [&files = with_.files, data_dir = with_.data_dir, id = record->id] {
        return finish_change_record(files, data_dir, id);
      });
  owes_begin_ = record->members.size() > 1;
  move_to(ChangeState::kForming);
}

void StrategyChange::move_to(ChangeState next) {
  KVHOST_ASSERT(is_transition(state_, next), "a change of the strategy skips a state");
  state_ = next;
  const bool has_change = next != ChangeState::kIdle && next != ChangeState::kForming;
  KVHOST_ASSERT(has_change == (change_.id != 0), "a change's state contradicts its record");
  KVHOST_ASSERT(needs_log() == (change_.phase != ChangePhase::kCommitted),
                "a member leaves its log without a stored commit");
}

// The thread that applies the log ends the offer.
void StrategyChange::notice_first_write() {
  if (state_ == ChangeState::kForming && !with_.running->state.base().is_open()) {
    move_to(ChangeState::kIdle);
  }
}

bool StrategyChange::is_leaving() const {
  return state_ == ChangeState::kLeaving || state_ == ChangeState::kLeavingAlone ||
         state_ == ChangeState::kClosingAlone;
}

bool StrategyChange::needs_log() const {
  return state_ != ChangeState::kCommitted && state_ != ChangeState::kLeaving;
}

SealState StrategyChange::seal() const {
  return with_.running ? with_.running->state.seal().state() : standalone_;
}

std::string StrategyChange::strategy() const {
  return with_.running ? with_.running->ordering.name() : kNoStrategy;
}

std::vector<std::string> StrategyChange::member_ids() const {
  std::vector<std::string> ids = {with_.node_id};
  if (!with_.running) return ids;
  const support::ClusterView view = with_.running->ordering.view();
  for (const auto& peer : view.peers) ids.push_back(peer.id);
  std::ranges::sort(ids);
  return ids;
}

StrategyChange::Answer StrategyChange::status() const {
  const SealState state = seal();
  support::ChangeStatus status{.node = with_.node_id,
                               .strategy = strategy(),
                               .members = member_ids(),
                               .leads = leads(),
                               .sealed = state.change,
                               .committed = state.is_committed,
                               .retires = has_confirmed() && !change_.includes(with_.node_id),
                               .completed = state.last_completed,
                               .forming = state_ == ChangeState::kForming};
  if (const auto time = change_finished_ms(with_.files, with_.data_dir, state.last_completed)) {
    status.finished = support::FinishTime::at(*time, engine::system_clock().wall_ms());
  }
  return support::to_json(status);
}

StrategyChange::Answer StrategyChange::run(std::string_view text) {
  using enum support::ChangeStep;
  KVHOST_TRY_ASSIGN(const support::ChangeRequest request, parse_change_request(text));
  const auto is = [&](support::ChangeStep step) { return request.step == name_of(step); };
  const uint64_t id = request.id.value_or(0);
  const uint64_t version = request.version.value_or(0);
  notice_first_write();
  if (is(kStatus)) return status();
  if (id == 0) return Status(StatusCode::INVALID_ARGUMENT, "change-strategy: \"id\" is missing");
  if (is(kPrepare)) return prepare(request);
  if (is(kAbort)) return order(SealStep::kAbort, id, version);
  if (id != change_.id) {
    return change_conflict(
        "the node is not prepared for this change, because another command is running, the change "
        "was aborted, or the node has restarted");
  }
  if (is(kLeave)) {
    KVHOST_TRY(leave());
    return status();
  }
  if (member_ids() != prepared_members_) {
    return change_conflict("the members have changed, or the node has restarted");
  }
  if (is(kSeal)) return order(SealStep::kSeal, id, 0);
  if (is(kCommit)) return order(SealStep::kCommit, id, change_.seal_version);
  if (!is(kConfirm)) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "change-strategy: the steps are status, prepare, seal, confirm, commit, abort "
                  "and leave");
  }
  KVHOST_TRY(confirm(version));
  return status();
}

Status StrategyChange::check_cluster(const NextStrategy& next, bool keeps_one) const {
  const auto refuse = [](std::string why) {
    return Status(StatusCode::NOT_SUPPORTED, std::move(why));
  };
  const support::ClusterView view = with_.running->ordering.view();
  if (view.peers.empty()) {
    const bool is_alone = with_.members.is_assumed_alone() ||
                          (with_.members.are_known() && !with_.members.has_others());
    if (is_alone) return {};
    return refuse(strategy() + " does not list its peers; stop the cluster to change its strategy");
  }
  if ((with_.running->ordering.traits() & KVH_TRAIT_OWN_LOG) == 0) {
    return refuse(strategy() + " has no log to seal; stop the cluster to change its strategy");
  }
  if (with_.members.level() < kSealLevel) {
    return refuse("the cluster has not reached feature level " + std::to_string(kSealLevel) +
                  "; upgrade all members, or wait a few seconds if they have just started");
  }
  const bool takes_several = (next.traits & KVH_TRAIT_COMMON_BASE) != 0;
  if (takes_several == keeps_one) {
    return refuse(next.section.shared.plugin +
                  (keeps_one ? " takes over all members, so leave out --keep"
                             : " can take over only a single node; name it with "
                               "--keep NODE, and the other members retire"));
  }
  for (const auto& peer : view.peers) {
    if (keeps_one || peer.is_voter()) continue;
    return refuse(peer.id + " has no vote; " +
                  (peer.vote == "never" ? "remove it" : "wait until it has joined, or remove it"));
  }
  return {};
}

StrategyChange::Answer StrategyChange::prepare(const support::ChangeRequest& request) {
  if (seal().change != 0 || !is_transition(state_, ChangeState::kPrepared)) {
    return change_conflict("another change of the strategy is in progress");
  }
  KVHOST_TRY_ASSIGN(NextStrategy next, with_.read_next());
  const std::vector<std::string> present = member_ids();
  ChangeRecord change{request.id.value_or(0), ChangePhase::kConfirmed, next.section.shared.plugin,
                      request.keep.value_or(request.leader.value_or("")), present};
  if (!change.includes(change.leader)) {
    return Status(StatusCode::INVALID_ARGUMENT, change.leader + " is not a member of the cluster");
  }
  if (request.keep) change.members = {*request.keep};
  if (with_.running) KVHOST_TRY(check_cluster(next, request.keep.has_value()));
  if (change.includes(with_.node_id)) KVHOST_TRY(next.check_members(change.members));
  if (change.members.size() > 1) {
    KVHOST_TRY(examine_peers(with_.running->ordering.view().peers, next.listen, next.section));
  }
  if (section_) {
    section_->forget();
    KVHOST_TRY(section_->save());
  }
  // This leaves little to flush while the clients wait.
  KVHOST_TRY(with_.engine.flush());
  if (has_confirmed()) KVHOST_TRY(remove_change_record(with_.files, with_.data_dir));
  change_ = std::move(change);
  prepared_members_ = present;
  move_to(ChangeState::kPrepared);
  return support::to_json(next.section);
}

StrategyChange::Answer StrategyChange::order(SealStep step, uint64_t id, uint64_t version) {
  if (member_ids().size() == 1 || (step == SealStep::kAbort && seal().change != id)) {
    return change_conflict("this change has no seal");
  }
  const auto answer = std::make_shared<std::promise<WriteOutcome>>();
  auto ordered = answer->get_future();
  with_.running->ordering.propose(
      change_call(), seal_entry(step, id, version),
      [answer](WriteOutcome outcome) { answer->set_value(std::move(outcome)); });
  if (ordered.wait_for(kChangeStepLimit) != std::future_status::ready) {
    return Status(StatusCode::OUTCOME_UNKNOWN, "a quorum has not answered in time");
  }
  const WriteOutcome outcome = ordered.get();
  KVHOST_TRY(outcome.status);
  return support::to_json(support::OrderedStep{outcome.version});
}

Status StrategyChange::confirm(uint64_t version) {
  const auto deadline = Clock::now() + kChangeStepLimit;
  while (with_.running) {
    const uint64_t applied = with_.running->state.applied_index();
    if (seal().version == version || with_.engine.last_sequence() > version) break;
    const auto progress = std::make_shared<std::promise<void>>();
    const auto advanced = progress->get_future();
    with_.running->ordering.when_applied(applied + 1, [progress] { progress->set_value(); });
    if (advanced.wait_until(deadline) != std::future_status::ready || Clock::now() > deadline) {
      return {StatusCode::DEADLINE_EXCEEDED, "the node has not received the seal in time"};
    }
  }
  const SealState state = seal();
  if (state.change != change_.id || state.version != version || state.is_committed ||
      !is_transition(state_, ChangeState::kConfirmed)) {
    return change_conflict("the change was already aborted or committed");
  }
  KVHOST_TRY(with_.engine.flush());
  KVHOST_TRY(write_record(ChangePhase::kConfirmed, version));
  move_to(ChangeState::kConfirmed);
  return {};
}

Status StrategyChange::write_record(ChangePhase phase, uint64_t seal_version) {
  ChangeRecord record = change_;
  record.phase = phase;
  record.seal_version = seal_version;
  KVHOST_TRY(write_change_record(with_.files, with_.data_dir, record));
  change_ = std::move(record);
  return {};
}

Status StrategyChange::leave() {
  if (is_leaving()) return {};
  if (state_ == ChangeState::kConfirmed && seal().change == change_.id) {
    KVHOST_TRY(write_record(ChangePhase::kCommitted, change_.seal_version));
    move_to(ChangeState::kCommitted);
  }
  const bool is_alone = state_ == ChangeState::kPrepared && prepared_members_.size() == 1 &&
                        member_ids().size() == 1 && leads();
  if (state_ != ChangeState::kCommitted && !is_alone) {
    return change_conflict("the node has not confirmed the seal of this change");
  }
  if (!with_.stop()) return {StatusCode::DRAINING, "the node is shutting down"};
  move_to(is_alone ? ChangeState::kLeavingAlone : ChangeState::kLeaving);
  with_.log.log(engine::LogLevel::kInfo,
                restarts() ? "restarting to change the replication strategy from " + strategy() +
                                 " to " + change_.strategy
                           : "this node retires, because only " + change_.leader + " is kept");
  return {};
}

void StrategyChange::propose_unobserved(std::string_view batch) {
  with_.running->ordering.propose(change_call(), batch, [](const WriteOutcome&) {});
}

void StrategyChange::look(Clock::time_point now) {
  if (!section_ || is_leaving()) return;
  notice_first_write();
  // The disk may be full. "prepare" reports a failure that persists.
  static_cast<void>(section_->save());
  const SealState state = seal();
  const bool was_aborted = state_ == ChangeState::kConfirmed && state.change != change_.id &&
                           with_.engine.last_sequence() > change_.seal_version;
  if (was_aborted && remove_change_record(with_.files, with_.data_dir)) {
    change_ = {};
    move_to(ChangeState::kIdle);
  }
  if (std::exchange(seen_version_, state.version) != state.version) {
    next_action_ = now + (state.is_committed ? kCommitLinger : kSealPatience);
  }
  if (now < next_action_) return;
  if (state.is_committed) {
    if (const Status left = leave(); !left) {
      with_.log.log(engine::LogLevel::kError,
                    "cannot follow the cluster to its new strategy; correct the cause, or replace "
                    "this node: " +
                        left.message());
    }
  } else if (state.change != 0 && leads()) {
    with_.log.log(engine::LogLevel::kWarning,
                  "aborting the change of the strategy, because it was not committed in time");
    propose_unobserved(seal_entry(SealStep::kAbort, state.change, state.version));
  } else if ((state_ == ChangeState::kForming || owes_begin_) && leads() &&
             with_.running->ordering.view().obstacle.empty()) {
    // The first write ends the change on every member, so an idle cluster needs one too.
    // The entry "begin" also stops an empty member that is given the new log without the base.
    propose_unobserved(std::exchange(owes_begin_, false)
                           ? seal_entry(SealStep::kBegin, state.last_completed, 0)
                           : std::string(engine::WriteBatch().bytes()));
  } else {
    return;
  }
  next_action_ = now + kChangeRetryPause;
}

void StrategyChange::stopping() {
  if (!needs_log()) return;
  if (state_ == ChangeState::kLeavingAlone && member_ids().size() == 1) {
    move_to(ChangeState::kClosingAlone);
  }
  if (const Status saved = section_ ? section_->save_at_stop() : Status(); !saved) {
    with_.log.log(engine::LogLevel::kWarning, saved.message());
  }
}

Status StrategyChange::stopped() {
  if (state_ != ChangeState::kClosingAlone) return {};
  KVHOST_ASSERT(change_.members.size() == 1, "several members cannot change without a seal");
  KVHOST_TRY(write_record(ChangePhase::kCommitted, 0));
  move_to(ChangeState::kLeaving);
  return {};
}

}  // namespace kvhost::host
