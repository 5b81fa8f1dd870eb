#include "kvhost/healing/rejoiner.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/datadir/strategy_record.hpp"
#include "replica/replica_monitor.hpp"

namespace kvhost::host {
namespace {

constexpr const char* kNoLeaderAnswers = "no leader that serves has answered";

Status replacement_refusal(const std::string& cause, const std::string& obstacle) {
  return {StatusCode::CORRUPTION, cause + (cause.ends_with('.') ? "" : ".") +
                                      " The node does not replace itself, because " + obstacle};
}

std::string start_obstacle(engine::FileSystem& files, const CorruptStart& start) {
  if (!start.obstacle.empty()) return start.obstacle;
  if (read_feature_level(files, start.data_dir) < kHealingLevel) {
    return "its cluster is not known to have feature level " + std::to_string(kHealingLevel);
  }
  std::string obstacle = replacement_obstacle(files, start.data_dir, start.strategy);
  return obstacle.empty() && !start.has_peers ? "it has no peers" : obstacle;
}

}  // namespace

Result<RejoinStart> start_on_scratch(engine::FileSystem& files, const CorruptStart& start) {
  const std::string obstacle = start_obstacle(files, start);
  if (!obstacle.empty()) return replacement_refusal(start.cause, obstacle);
  const auto pulse = PulseFile::open(files, start.data_dir);
  if (!pulse) return replacement_refusal(start.cause, pulse.error().message());
  return RejoinStart{start.cause, pulse->found().value_or(PulseMemory()).cluster, std::nullopt};
}

Rejoiner::Rejoiner(Parts parts, RejoinStart start)
    : with_(std::move(parts)),
      starts_empty_(!start.corruption.empty() || start.marker),
      old_cluster_(start.cluster),
      marker_(std::move(start.marker)),
      awaited_(kNoLeaderAnswers) {
  if (!start.corruption.empty()) ask(start.corruption);
}

void Rejoiner::ask(const std::string& cause) {
  {
    const detail::MutexLock lock(mutex_);
    if (!cause_.empty()) return;
    cause_ = cause;
  }
  // An empty node has nothing that its peers could trust, and it needs their answers.
  if (!starts_empty_) with_.board.distrust_own_data();
  if (with_.obstacle.empty()) {
    const RejoinRequest request{false, false, {}, {}, cluster(), 0};
    with_.board.update([&](HealthReport& own) { own.rejoin = request; });
  }
  with_.log.log(engine::LogLevel::kError, "this member cannot use its data: " + cause);
}

void Rejoiner::look(const Ordering& ordering, const PeerReports& peers, uint64_t ticket,
                    bool may_ask) {
  if (is_stopping_) return;
  const HealthReport own = with_.board.own();
  const uint64_t process = own.process;
  const RejoinAnswer* answer = nullptr;
  std::string awaited = kNoLeaderAnswers;
  for (const auto& [id, peer] : peers) {
    if (!peer.leads) continue;
    if (may_ask && std::ranges::count(peer.refused, process) != 0) {
      ask("its disk was rolled back, so the leader " + id + " refuses it");
    }
    // Without a leader, a member that has stopped stays up, so that `doctor` can compare them all.
    if (may_ask && own.has_stopped) ask("its disk was rolled back");
    const auto found = std::ranges::find(peer.answers, process, &RejoinAnswer::process);
    if (found == peer.answers.end()) continue;
    answer = &*found;
    awaited = "the leader " + id + (answer->is_agreed ? " has agreed" : " says: " + answer->text);
  }
  detail::MutexLock lock(mutex_);
  const std::string cause = cause_;
  if (cause.empty() && !marker_) return;
  const bool has_changed = std::exchange(awaited_, awaited) != awaited;
  lock.unlock();
  if (has_changed) with_.log.log(engine::LogLevel::kInfo, "replacing this member: " + awaited);
  cause.empty() ? look_while_joining(ordering, answer, ticket) : look_while_asking(cause, answer);
}

void Rejoiner::look_while_asking(const std::string& cause, const RejoinAnswer* answer) {
  const bool is_agreed = answer != nullptr && answer->is_agreed;
  std::string obstacle = with_.obstacle;
  if (obstacle.empty() && (is_agreed || !std::exchange(has_checked_files_, true))) {
    obstacle = replacement_obstacle(with_.files, with_.data_dir, with_.strategy);
  }
  if (!obstacle.empty()) return stop({false, replacement_refusal(cause, obstacle)});
  if (!is_agreed) return;
  const Status begun = begin_rejoin(with_.files, with_.data_dir,
                                    {with_.strategy, cluster(), answer->is_learner, answer->text});
  if (!begun) return stop({false, replacement_refusal(cause, begun.message())});
  with_.log.log(engine::LogLevel::kWarning,
                "this member restarts to replace itself, and keeps its old files in " +
                    with_.data_dir + "/" + kDamagedDirectory);
  stop({true, {}});
}

void Rejoiner::look_while_joining(const Ordering& ordering, const RejoinAnswer* answer,
                                  uint64_t ticket) {
  const support::ClusterView view = ordering.view();
  const bool has_joined = view.membership == "member" && ordering.facts().applied_index != 0 &&
                          end_rejoin(with_.files, with_.data_dir);
  with_.board.change_notes([&](HealingNotes& notes) {
    if (answer != nullptr) notes.ticket = answer->ticket.value_or(kAnyTicket);
    if (has_joined) notes.ticket = 0;
  });
  const detail::MutexLock lock(mutex_);
  if (has_joined) {
    marker_.reset();
    with_.log.log(engine::LogLevel::kInfo, "this member has replaced itself");
  }
  std::optional<RejoinRequest> request;
  if (marker_) {
    request = {true,          marker_->is_learner, marker_->address,
               view.instance, marker_->cluster,    ticket};
  }
  with_.board.update([&](HealthReport& own) { own.rejoin = request; });
}

void Rejoiner::stop(RejoinEnd end) {
  is_stopping_ = true;
  const detail::MutexLock lock(mutex_);
  // The operator's own stop prevails, and the marker then waits for the next start.
  if (with_.node.stop()) end_ = std::move(end);
}

bool Rejoiner::asks() const {
  const detail::MutexLock lock(mutex_);
  return !cause_.empty();
}

std::string Rejoiner::state() const {
  const detail::MutexLock lock(mutex_);
  if (!cause_.empty()) {
    return "it waits to be replaced, and " + awaited_ + ". It cannot use its data: " + cause_;
  }
  return marker_ ? "it has moved its old files aside and is joining again; " + awaited_ : "";
}

RejoinEnd Rejoiner::end() const {
  const detail::MutexLock lock(mutex_);
  return end_;
}

}  // namespace kvhost::host
