#include "node/strategy_change.hpp"

#include <algorithm>
#include <future>
#include <memory>
#include <utility>

#include "kvhost/assert.hpp"
#include "node/saved_section.hpp"
#include "node/strategy_record.hpp"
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

bool reaches_quorum_promptly(Ordering& ordering) {
  if ((ordering.traits() & KVH_TRAIT_LINEARIZABLE) == 0) return false;
  constexpr std::chrono::nanoseconds kPromptly = std::chrono::milliseconds(100);
  kvh_call call = internal_call(monotonic_ns() + static_cast<uint64_t>(kPromptly.count()));
  call.read_level = KVH_READ_LINEARIZABLE;
  const auto answer = std::make_shared<std::promise<bool>>();
  auto passed = answer->get_future();
  ordering.read_barrier(call, [answer](const Result<ReadBarrier>& barrier) {
    answer->set_value(barrier.has_value());
  });
  return passed.wait_for(kPromptly) == std::future_status::ready && passed.get();
}

}  // namespace

StrategyChange::StrategyChange(Parts parts, const std::optional<ChangeRecord>& record)
    : with_(std::move(parts)) {
  if (with_.ordering == nullptr) {
    standalone_ = SealState::read(with_.engine).value_or(SealState());
    standalone_.change = 0;  // the procedure for a stopped cluster can leave a seal behind
  } else if (record && record->phase == ChangePhase::kConverted) {
    with_.ordering->state_machine().base().set(
        record->id, record->leader, record->members,
        [data_dir = with_.settings.data_dir] { return remove_change_record(data_dir); });
    owes_begin_ = record->members.size() > 1;
  } else if (record) {
    change_ = *record;
  }
}

SealState StrategyChange::seal() const {
  return with_.ordering == nullptr ? standalone_ : with_.ordering->state_machine().seal().state();
}

std::string StrategyChange::strategy() const {
  return with_.ordering == nullptr ? kNoStrategy : with_.ordering->name();
}

std::vector<std::string> StrategyChange::member_ids() const {
  std::vector<std::string> ids = {with_.settings.id};
  if (with_.ordering == nullptr) return ids;
  const support::ClusterView view = with_.ordering->view();
  for (const auto& peer : view.peers) ids.push_back(peer.id);
  std::ranges::sort(ids);
  return ids;
}

bool StrategyChange::leads() const {
  return with_.ordering == nullptr || with_.ordering->state_machine().role() == KVH_ROLE_LEADER;
}

bool StrategyChange::is_forming() const {
  return with_.ordering != nullptr && with_.ordering->state_machine().base().is_open();
}

boost::json::object StrategyChange::status() const {
  const SealState state = seal();
  return {{"node", with_.settings.id},
          {"strategy", strategy()},
          {"members", boost::json::value_from(member_ids())},
          {"leads", leads()},
          {"sealed", state.change},
          {"committed", state.is_committed},
          {"retires", change_.seal_version != 0 && !change_.includes(with_.settings.id)},
          {"completed", state.last_completed},
          {"forming", is_forming()}};
}

StrategyChange::Answer StrategyChange::run(std::string_view text) {
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("change-strategy", text,
                                            {"step", "id", "leader", "keep", "version"}));
  KVHOST_TRY_ASSIGN(const std::string step, arguments.required_text("step"));
  KVHOST_TRY_ASSIGN(const uint64_t id, arguments.number("id", 0, INT64_MAX));
  KVHOST_TRY_ASSIGN(const uint64_t version, arguments.number("version", 0, UINT64_MAX));
  if (step == "status") return status();
  if (id == 0) return Status(StatusCode::INVALID_ARGUMENT, "change-strategy: \"id\" is missing");
  if (step == "prepare") return prepare(id, arguments);
  if (step == "abort") return order(SealStep::kAbort, id, version);
  if (id != change_.id) {
    return change_conflict(
        "the node is not prepared for this change, because another command is running, the change "
        "was aborted, or the node has restarted");
  }
  if (step == "leave") {
    KVHOST_TRY(leave());
    return status();
  }
  if (member_ids() != prepared_members_) {
    return change_conflict("the members have changed, or the node has restarted");
  }
  if (step == "seal") return order(SealStep::kSeal, id, 0);
  if (step == "commit") return order(SealStep::kCommit, id, change_.seal_version);
  if (step != "confirm") {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "change-strategy: the steps are status, prepare, seal, confirm, commit, abort "
                  "and leave");
  }
  KVHOST_TRY(confirm(version));
  return status();
}

Status StrategyChange::check_cluster(const NextSection& next, bool keeps_one) const {
  const auto refuse = [](std::string why) {
    return Status(StatusCode::NOT_SUPPORTED, std::move(why));
  };
  const support::ClusterView view = with_.ordering->view();
  if (view.peers.empty()) {
    const bool is_alone = with_.members.is_assumed_alone() ||
                          (with_.members.are_known() && !with_.members.has_others());
    if (is_alone) return {};
    return refuse(strategy() + " does not list its peers; stop the cluster to change its strategy");
  }
  if ((with_.ordering->traits() & KVH_TRAIT_OWN_LOG) == 0) {
    return refuse(strategy() + " has no log to seal; stop the cluster to change its strategy");
  }
  if (with_.members.level() < kSealLevel) {
    return refuse("the cluster has not reached feature level " + std::to_string(kSealLevel) +
                  "; upgrade all members, or wait a few seconds if they have just started");
  }
  const bool takes_several = (next.traits & KVH_TRAIT_COMMON_BASE) != 0;
  if (takes_several == keeps_one) {
    return refuse(next.strategy + (keeps_one ? " takes over all members, so leave out --keep"
                                             : " can take over only a single node; name it with "
                                               "--keep NODE, and the other members retire"));
  }
  for (const auto& peer : view.peers) {
    if (keeps_one || peer.is_voter()) continue;
    return refuse(peer.id + " has no vote; wait until it has joined, or remove it");
  }
  return {};
}

StrategyChange::Answer StrategyChange::prepare(uint64_t id, const CommandArguments& arguments) {
  if (seal().change != 0 || is_leaving_ || is_forming()) {
    return change_conflict("another change of the strategy is in progress");
  }
  KVHOST_TRY_ASSIGN(const auto keep, arguments.text("keep"));
  KVHOST_TRY_ASSIGN(const std::string leader, arguments.required_text("leader"));
  KVHOST_TRY_ASSIGN(const NextSection next, with_.read_next());
  const std::vector<std::string> present = member_ids();
  ChangeRecord change{id, ChangePhase::kConfirmed, next.strategy, keep.value_or(leader), present};
  if (!change.includes(change.leader)) {
    return Status(StatusCode::INVALID_ARGUMENT, change.leader + " is not a member of the cluster");
  }
  if (keep) change.members = {*keep};
  if (with_.ordering != nullptr) KVHOST_TRY(check_cluster(next, keep.has_value()));
  if (change.includes(with_.settings.id)) {
    KVHOST_TRY(next.check_members(change.members, with_.settings.id));
  }
  saved_section_.reset();
  KVHOST_TRY(save_section(/*is_stopping=*/false));
  if (change_.seal_version != 0) KVHOST_TRY(remove_change_record(with_.settings.data_dir));
  // This leaves little to flush while the clients wait.
  KVHOST_TRY(with_.engine.flush());
  change_ = std::move(change);
  prepared_members_ = present;
  return next.describe();
}

StrategyChange::Answer StrategyChange::order(SealStep step, uint64_t id, uint64_t version) {
  if (member_ids().size() == 1 || (step == SealStep::kAbort && seal().change != id)) {
    return change_conflict("this change has no seal");
  }
  const auto answer = std::make_shared<std::promise<WriteOutcome>>();
  auto ordered = answer->get_future();
  with_.ordering->propose(
      change_call(), seal_entry(step, id, version),
      [answer](WriteOutcome outcome) { answer->set_value(std::move(outcome)); });
  if (ordered.wait_for(kChangeStepLimit) != std::future_status::ready) {
    return Status(StatusCode::OUTCOME_UNKNOWN, "a quorum has not answered in time");
  }
  const WriteOutcome outcome = ordered.get();
  KVHOST_TRY(outcome.status);
  return boost::json::object{{"version", outcome.version}};
}

Status StrategyChange::confirm(uint64_t version) {
  const auto deadline = Clock::now() + kChangeStepLimit;
  while (with_.ordering != nullptr) {
    const uint64_t applied = with_.ordering->state_machine().applied_index();
    if (seal().version == version || with_.engine.last_sequence() > version) break;
    const auto progress = std::make_shared<std::promise<void>>();
    const auto advanced = progress->get_future();
    with_.ordering->when_applied(applied + 1, [progress] { progress->set_value(); });
    if (advanced.wait_until(deadline) != std::future_status::ready || Clock::now() > deadline) {
      return {StatusCode::DEADLINE_EXCEEDED, "the node has not received the seal in time"};
    }
  }
  const SealState state = seal();
  if (state.change != change_.id || state.version != version || state.is_committed) {
    return change_conflict("the change was already aborted or committed");
  }
  KVHOST_TRY(with_.engine.flush());
  ChangeRecord confirmed = change_;
  confirmed.seal_version = version;
  KVHOST_TRY(write_change_record(with_.settings.data_dir, confirmed));
  change_ = std::move(confirmed);
  return {};
}

Status StrategyChange::leave() {
  if (is_leaving_) return {};
  if (change_.seal_version != 0 && seal().change == change_.id) {
    ChangeRecord committed = change_;
    committed.phase = ChangePhase::kCommitted;
    KVHOST_TRY(write_change_record(with_.settings.data_dir, committed));
    change_ = std::move(committed);
  } else if (prepared_members_.size() != 1 || member_ids().size() != 1 || !leads()) {
    return change_conflict("the node has not confirmed the seal of this change");
  }
  is_leaving_ = with_.stop();
  if (!is_leaving_) return {StatusCode::DRAINING, "the node is shutting down"};
  with_.log.info(restarts() ? "restarting to change the replication strategy from " + strategy() +
                                  " to " + change_.strategy
                            : "this node retires, because only " + change_.leader + " is kept");
  return {};
}

void StrategyChange::propose_unobserved(std::string_view batch) {
  with_.ordering->propose(change_call(), batch, [](const WriteOutcome&) {});
}

void StrategyChange::look() {
  if (with_.ordering == nullptr || is_leaving_) return;
  // The disk may be full. "prepare" reports a failure that persists.
  static_cast<void>(save_section(/*is_stopping=*/false));
  const SealState state = seal();
  const bool was_aborted = change_.seal_version != 0 && state.change != change_.id &&
                           with_.engine.last_sequence() > change_.seal_version;
  if (was_aborted && remove_change_record(with_.settings.data_dir)) change_ = {};
  const auto now = Clock::now();
  if (std::exchange(seen_version_, state.version) != state.version) {
    next_action_ = now + (state.is_committed ? kCommitLinger : kSealPatience);
  }
  if (now < next_action_) return;
  if (state.is_committed) {
    if (const Status left = leave(); !left) {
      with_.log.error(
          "cannot follow the cluster to its new strategy; correct the cause, or "
          "replace this node: " +
          left.message());
    }
  } else if (state.change != 0 && leads()) {
    with_.log.warning("aborting the change of the strategy, because it was not committed in time");
    propose_unobserved(seal_entry(SealStep::kAbort, state.change, state.version));
  } else if ((is_forming() || owes_begin_) && leads() && with_.ordering->view().obstacle.empty()) {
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

Status StrategyChange::save_section(bool is_stopping) {
  if (with_.ordering == nullptr || (with_.ordering->traits() & KVH_TRAIT_OWN_LOG) == 0) return {};
  const support::ClusterView view = with_.ordering->view();
  if (view.membership == "waiting" || with_.ordering->facts().applied_index == 0) return {};
  std::vector<std::string> peers;
  for (const auto& peer : view.peers) {
    if (!is_stopping || peer.connected.value_or(true)) peers.push_back(peer.address);
  }
  // A strategy notices late that a peer has gone. Running peers are not probed, as they would log
  // it.
  if (is_stopping && !peers.empty() && !reaches_quorum_promptly(*with_.ordering)) {
    std::erase_if(peers, has_peer_stopped);
  }
  std::ranges::sort(peers);
  const bool was_follower = is_stopping && !peers.empty() && !leads();
  const bool is_needed = view.membership == "member" && !view.peers.empty();
  std::string text =
      is_needed ? encode_section(strategy(), with_.settings.replication, peers, was_follower) : "";
  if (text == saved_section_) return {};
  const std::string& data_dir = with_.settings.data_dir;
  KVHOST_TRY(is_needed ? replace_file(engine::posix_file_system(), data_dir, kSectionFile, text)
                       : remove_paths({data_dir + "/" + kSectionFile}));
  saved_section_ = std::move(text);
  return {};
}

void StrategyChange::stopping() {
  if (!needs_log()) return;
  has_stopped_alone_ = member_ids().size() == 1;
  if (const Status saved = save_section(/*is_stopping=*/true); !saved) {
    with_.log.warning(saved.message());
  }
}

Status StrategyChange::stopped() {
  if (!is_leaving_ || !has_stopped_alone_) return {};
  KVHOST_ASSERT(change_.members.size() == 1, "several members cannot change without a seal");
  change_.phase = ChangePhase::kCommitted;
  return write_change_record(with_.settings.data_dir, change_);
}

}  // namespace kvhost::host
