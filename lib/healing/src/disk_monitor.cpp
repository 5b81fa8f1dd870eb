#include "kvhost/healing/disk_monitor.hpp"

#include <algorithm>
#include <boost/json/value.hpp>
#include <utility>

#include "diagnosis/disk_findings.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::seconds kLongestLogWait{10};
// After a pause of the whole process, one look may come before the sync that has long finished.
constexpr int kLooksForHang = 2;

bool serves(const support::ClusterView& view) {
  return view.membership == "member" && view.obstacle.empty() && !view.lacks_quorum &&
         view.leader_commit_index.value_or(0) != 0;
}

bool lists(const support::ClusterView& view, const std::string& id) {
  return peer_named(view, id) != nullptr;
}

}  // namespace

DiskMonitor::DiskMonitor(Parts parts, Settings settings, RejoinStart start)
    : with_(parts),
      settings_(std::move(settings)),
      rejoiner_({with_.files, settings_.data_dir, with_.strategy ? with_.strategy->name() : "",
                 board_, with_.log, settings_.replacement_obstacle, with_.node},
                std::move(start)),
      schedule_(static_cast<uint64_t>(settings_.check_interval.count()), with_.node.database_id()) {
}

Result<std::unique_ptr<DiskMonitor>> DiskMonitor::open(Parts parts, Settings settings,
                                                       RejoinStart start) {
  std::unique_ptr<DiskMonitor> monitor(
      new DiskMonitor(parts, std::move(settings), std::move(start)));
  if (parts.strategy == nullptr) return monitor;
  const Settings& set = monitor->settings_;
  if (!monitor->rejoiner_.asks()) {
    KVHOST_TRY_ASSIGN(monitor->pulse_,
                      Pulse::start(parts.files, set.data_dir,
                                   {monitor->board_, parts.log, parts.node, set.is_lossy}));
  }
  monitor->digests_ = std::make_unique<DigestWorker>(monitor->board_, parts.log);
  monitor->checks_.emplace(*parts.strategy, parts.node, monitor->board_, parts.log,
                           static_cast<uint64_t>(set.check_interval.count()));
  monitor->desk_ = std::make_unique<RejoinDesk>(*parts.strategy, parts.node, parts.log);
  monitor->update_withdrawn();
  return monitor;
}

void DiskMonitor::close() {
  digests_.reset();
  if (pulse_ != nullptr) pulse_->close();
}

void DiskMonitor::beat() {
  if (pulse_ != nullptr) pulse_->step();
}

bool DiskMonitor::read_some() {
  const bool has_read_table = tables_.step();
  return (digests_ != nullptr && digests_->step()) || has_read_table;
}

bool DiskMonitor::has_level() const {
  return with_.strategy != nullptr && with_.node.feature_level() >= kHealingLevel;
}

bool DiskMonitor::does_log_hang() const { return with_.node.longest_log_wait() >= kLongestLogWait; }

void DiskMonitor::look() {
  const bool has_hung = hanging_looks_ >= kLooksForHang;
  hanging_looks_ = does_log_hang() ? std::min(hanging_looks_ + 1, kLooksForHang) : 0;
  if (const bool hangs = hanging_looks_ >= kLooksForHang; hangs != has_hung) {
    board_.update([&](HealthReport& own) { own.hangs = hangs; });
    with_.log.log(hangs ? engine::LogLevel::kError : engine::LogLevel::kInfo,
                  hangs ? support::kDiskHangs : "the disk responds again");
  }
  const bool is_due = schedule_.has_passed(with_.node.store_ms());
  if (with_.strategy != nullptr) return look_at_cluster(*with_.strategy, is_due);
  if (is_due) with_.node.scrub();
}

void DiskMonitor::look_at_cluster(Ordering& strategy, bool is_due) {
  const support::ClusterView view = strategy.view();
  PeerReports peers = board_.peers(with_.node.steady_ms());
  update_withdrawn();
  board_.update([&, is_marked = !tables_.corrupt_table().empty()](HealthReport& own) {
    own.is_corrupt = is_marked || !view.corruption.empty();
    own.place = health_hash(view.address);
    own.is_of_pair = is_one_of_two_voters(view);
  });
  desk_->examine(view, peers, is_log_opened_);
  look_as_leader(view, peers);
  // Until it serves, a strategy may list the members of its configuration or of an old entry.
  const bool is_view_current = serves(view) && view.commit_index >= view.leader_commit_index;
  if (is_view_current && with_.node.applied().index >= view.leader_commit_index) {
    board_.change_memory([&](PulseMemory& memory) {
      std::erase_if(memory.peers, [&](const auto& peer) { return !lists(view, peer.first); });
    });
  }
  const HealthReport own = board_.own();
  PeerReports members = board_.members(with_.node.steady_ms());
  std::erase_if(members, [&](const auto& peer) { return !lists(view, peer.first); });
  const ClusterHealth cluster{own, members, view};
  const Arbiter arbiter(cluster, settings_.node_id, with_.node);
  board_.update([&](HealthReport& next) { next.has_equal_quorum = arbiter.has_equal_quorum(); });
  look_at_hang(strategy, cluster, arbiter);
  rebuilder_.look(arbiter, cluster, strategy.facts());
  if (!checks_) return;
  if (is_due && !checks_->can_compare(cluster)) with_.node.scrub();
  checks_->look(cluster, is_due, is_view_current);
  const bool withdraws = checks_->must_withdraw() && !is_withdrawn_ && pulse_ != nullptr;
  publish({own, peers, view}, withdraws ? look_at_withdrawal(strategy, arbiter) : "");
  if (short_log_.look(view, arbiter, rejoiner_.asks())) update_withdrawn();
}

void DiskMonitor::look_as_leader(const support::ClusterView& view, const PeerReports& peers) {
  const bool leads =
      with_.node.role() == KVH_ROLE_LEADER && serves(view) && hanging_looks_ == 0 && !is_withdrawn_;
  std::vector<RejoinAnswer> answers;
  std::optional<uint64_t> adopted;
  if (leads && has_level()) {
    const HealthReport own = board_.own();
    const ClusterHealth cluster{own, peers, view};
    const Arbiter arbiter(cluster, settings_.node_id, with_.node);
    answers = desk_->answer(arbiter, cluster);
    adopted = arbiter.refusal_to_adopt();
  }
  board_.update([&](HealthReport& own) {
    own.leads = leads;
    own.answers = std::move(answers);
    own.refused.clear();
    if (adopted) own.refused.push_back(*adopted);
  });
}

std::string DiskMonitor::look_at_withdrawal(Ordering& strategy, const Arbiter& arbiter) {
  const Verdict verdict = arbiter.withdrawal();
  if (verdict.decision == Decision::kWithdraw) pulse_->withdraw();
  if (verdict.decision != Decision::kHandOver) return verdict.obstacle;
  handover_.attempt(strategy, arbiter.independent_successors(), "a majority has other data",
                    with_.node.steady_ms(), with_.log);
  return "it hands over the leadership first";
}

void DiskMonitor::look_at_hang(Ordering& strategy, const ClusterHealth& cluster,
                               const Arbiter& arbiter) {
  bool do_others_hang = !cluster.peers.empty();
  for (const support::ViewPeer& member : cluster.view.peers) {
    const auto peer = cluster.peers.find(member.id);
    if (peer == cluster.peers.end() || peer->second.hangs || member.connected == false) continue;
    do_others_hang = false;
  }
  do_all_hang_ = do_others_hang;
  // The same plugin may hang on every member, and the leadership must not circle then.
  const bool plugin_hangs = with_.node.plugin_hangs();
  const bool leads = with_.node.role() == KVH_ROLE_LEADER;
  has_followed_during_hang_ = plugin_hangs && (has_followed_during_hang_ || !leads);
  // Without elections, only the operator chooses the leader.
  if (!leads || (strategy.traits() & KVH_TRAIT_ELECTS) == 0) return;
  if (cluster.own.hangs) {
    handover_.attempt(strategy, arbiter.successors(), "the disk hangs", with_.node.steady_ms(),
                      with_.log);
  } else if (plugin_hangs && !has_followed_during_hang_) {
    handover_.attempt(strategy, arbiter.successors(), "a plugin hangs", with_.node.steady_ms(),
                      with_.log);
  }
}

void DiskMonitor::publish(const ClusterHealth& cluster, std::string withdrawal_obstacle) {
  support::DiskHealth next;
  next.withdrawal_obstacle = std::move(withdrawal_obstacle);
  next.skips_comparisons =
      cluster.own.may_be_lossy && !settings_.is_lossy && !cluster.view.peers.empty();
  next.is_rolled_back = cluster.own.has_stopped;
  for (const auto& [id, peer] : cluster.peers) {
    // A node that the operator has removed is no concern of the cluster's.
    const bool returns = lists(cluster.view, id) || (peer.may_be_added && !peer.asks_to_rejoin());
    if (peer.rejoin && returns) next.replacing_members.push_back(id);
    if (std::ranges::count(peer.refused, cluster.own.process) != 0) next.refused_by.push_back(id);
    if (!lists(cluster.view, id)) continue;
    if (peer.hangs) next.hanging_members.push_back(id);
    if (peer.is_rolled_back) next.refused_members.push_back(id);
    if (peer.is_withdrawn) next.withdrawn_members.push_back(id);
  }
  if (checks_) next.differing_members = checks_->differing_members();
  if (pulse_ != nullptr) next.pulse_failure = pulse_->failure();
  next.is_withdrawn = cluster.own.is_withdrawn;
  const bool has_result =
      cluster.own.compared.index != 0 && !cluster.own.is_comparing && !cluster.own.has_left_out;
  const detail::MutexLock lock(mutex_);
  next.last_comparison_ms = has_result ? cluster.own.comparison_ms : found_.last_comparison_ms;
  next.damaged_directory = found_.damaged_directory;
  for (const std::string& id : next.refused_members) {
    if (std::ranges::count(found_.refused_members, id) != 0) continue;
    with_.log.log(engine::LogLevel::kError,
                  "refusing " + id + ", because its disk was rolled back");
  }
  if (next.is_rolled_back && !found_.is_rolled_back) {
    with_.log.log(engine::LogLevel::kError, support::kStoppedByRollback);
  }
  found_ = std::move(next);
}

void DiskMonitor::look_at_files(bool is_disk_low) {
  const std::string damaged = settings_.data_dir + "/" + kDamagedDirectory;
  const bool has_damaged = with_.files.exists(damaged).value_or(false);
  {
    const detail::MutexLock lock(mutex_);
    found_.damaged_directory = has_damaged ? damaged : "";
  }
  if (with_.strategy == nullptr) return;
  if (is_disk_low) digests_->abandon("the disk is almost full");
  const PeerReports peers = board_.peers(with_.node.steady_ms());
  const bool is_corrupt = board_.own().is_corrupt;
  const bool may_copy = is_corrupt || std::ranges::any_of(peers, [](const auto& peer) {
                          return peer.second.is_corrupt;
                        });
  const uint64_t bytes = may_copy ? with_.node.data_bytes() : 0;
  board_.update([&](HealthReport& own) { own.bytes = bytes; });
  std::optional<uint64_t> free;
  if (is_corrupt || rebuilder_.is_offered_copy())
    free = free_bytes_for_copy(with_.files, settings_.data_dir).value_or(UINT64_MAX);
  rebuilder_.set_free_bytes(free);
  const bool may_refill =
      short_log_.awaits_refill() && is_one_of_two_voters(with_.strategy->view());
  rejoiner_.look(*with_.strategy, peers, pulse_ == nullptr ? 0 : pulse_->stored_ticket(),
                 !may_refill);
}

support::DiskHealth DiskMonitor::health() const {
  detail::MutexLock lock(mutex_);
  support::DiskHealth health = found_;
  lock.unlock();
  health.hangs = does_log_hang();
  health.replacement = rejoiner_.state();
  health.corrupt_table = tables_.corrupt_table();
  health.is_last_scrub_clean = with_.node.last_scrub().is_clean;
  health.copy_obstacle = rebuilder_.copy_obstacle();
  health.rebuild = rebuilder_.state();
  health.rebuilds = tables_.rebuilds();
  return health;
}

std::optional<DiskObstacle> DiskMonitor::obstacle() const {
  if (const std::string state = rejoiner_.state(); !state.empty()) {
    return DiskObstacle{"this member replaces itself: " + state};
  }
  if (is_withdrawn()) {
    return DiskObstacle{board_.notes().has_stopped ? support::kStoppedByRollback
                                                   : support::kDataIsOutvoted};
  }
  // If no member is better off, clients may as well read here.
  if (does_log_hang()) return DiskObstacle{support::kDiskHangs, do_all_hang_};
  return std::nullopt;
}

boost::json::value DiskMonitor::report() const { return board_.own().to_json(); }

Status DiskMonitor::take_report(std::string_view id, const boost::json::value* report,
                                Sender sender) {
  Status taken = board_.take(
      {std::string(id), sender.is_member, has_level(), with_.node.steady_ms(), sender.has_answered},
      report);
  if (!taken) update_withdrawn();
  return taken;
}

uint64_t DiskMonitor::conditions() const {
  // A strategy that does not ask for a source begins a rebuild as soon as it sees the flag.
  const bool is_corrupt =
      !tables_.corrupt_table().empty() && (is_log_opened_ || rebuilder_.has_turn());
  const bool is_rolled_back = short_log_.is_short() || board_.notes().has_stopped;
  return (is_corrupt ? KVH_STATE_CORRUPT : 0) | (is_rolled_back ? KVH_STATE_ROLLED_BACK : 0) |
         (rejoiner_.starts_empty() ? KVH_STATE_REJOINING : 0);
}

void DiskMonitor::log_opened(uint64_t last_index) {
  is_log_opened_ = true;
  if (pulse_ != nullptr) short_log_.open(last_index, pulse_->watch_log(), has_level());
  update_withdrawn();
}

void DiskMonitor::note_removal(const std::string& id) {
  if (desk_ != nullptr) desk_->note_removal(id);
}

bool DiskMonitor::log_lost(std::string_view cause) {
  if (!has_level()) return false;
  rejoiner_.ask(std::string(cause));
  is_withdrawn_ = true;
  return true;
}

void DiskMonitor::compare(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan) {
  compare(index, now_ms, slices_of(std::move(scan)));
}

void DiskMonitor::compare(uint64_t index, uint64_t now_ms, DigestSlices slices) {
  if (digests_ != nullptr) digests_->begin(index, now_ms, std::move(slices));
}

void DiskMonitor::installed() {
  tables_.installed();
  if (digests_ != nullptr) digests_->abandon("a checkpoint has replaced the database");
}

bool DiskMonitor::may_lead() const { return !is_withdrawn() && (!does_log_hang() || do_all_hang_); }

}  // namespace kvhost::host
