#include "kvhost/health/disk_monitor.hpp"

#include <algorithm>
#include <boost/json/value.hpp>
#include <utility>

#include "support/disk_findings.hpp"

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
  return std::ranges::count(view.peers, id, &support::ViewPeer::id) != 0;
}

}  // namespace

DiskMonitor::DiskMonitor(Parts parts, Settings settings, RejoinStart start)
    : with_(parts),
      settings_(std::move(settings)),
      rejoiner_({with_.files, settings_.data_dir, with_.strategy ? with_.strategy->name() : "",
                 board_, with_.log, settings_.replacement_obstacle, with_.node},
                std::move(start)),
      schedule_(static_cast<uint64_t>(settings_.check_interval.count()), with_.node.database_id()) {}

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
  monitor->desk_.emplace(*parts.strategy, parts.log);
  monitor->is_withdrawn_ = monitor->rejoiner_.asks() || monitor->board_.memory().is_withdrawn;
  return monitor;
}

void DiskMonitor::close() {
  digests_.reset();
  if (pulse_ != nullptr) pulse_->close();
}

void DiskMonitor::beat() {
  if (pulse_ != nullptr) pulse_->step();
}

bool DiskMonitor::read_some() { return digests_ != nullptr && digests_->step(); }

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
  is_withdrawn_ = rejoiner_.asks() || board_.memory().is_withdrawn;
  const bool leads = with_.node.role() == KVH_ROLE_LEADER && serves(view) && hanging_looks_ == 0 && !is_withdrawn_;
  std::vector<RejoinAnswer> answers;
  if (leads && has_level() && desk_) answers = desk_->look(view, peers, with_.node.steady_ms());
  const auto adopted = leads ? refusal_to_adopt(view, peers) : std::nullopt;
  board_.update([&](HealthReport& own) {
    own.leads = leads;
    own.answers = std::move(answers);
    own.refused.clear();
    if (adopted) own.refused.push_back(*adopted);
  });
  // Until it serves, a strategy may list the members of its configuration or of an old entry.
  if (serves(view) && with_.node.applied().index >= view.leader_commit_index) {
    board_.change_memory([&](PulseMemory& memory) {
      std::erase_if(memory.peers, [&](const auto& peer) { return !lists(view, peer.first); });
    });
  }
  const HealthReport own = board_.own();
  publish({own, peers, view});
  std::erase_if(peers, [&](const auto& peer) { return !lists(view, peer.first); });
  const ClusterHealth cluster{own, peers, view};
  look_at_hang(strategy, cluster);
  if (!checks_) return;
  if (is_due && !checks_->can_compare(cluster)) with_.node.scrub();
  checks_->look(cluster, is_due);
  if (checks_->must_withdraw() && !own.is_withdrawn && pulse_ != nullptr) pulse_->withdraw();
}

void DiskMonitor::look_at_hang(Ordering& strategy, const ClusterHealth& cluster) {
  std::vector<std::string> working;
  bool do_others_hang = !cluster.peers.empty();
  for (const support::ViewPeer& member : cluster.view.peers) {
    const auto peer = cluster.peers.find(member.id);
    if (peer == cluster.peers.end() || peer->second.hangs || member.connected == false) continue;
    do_others_hang = false;
    if (member.is_voter()) working.push_back(member.id);
  }
  do_all_hang_ = do_others_hang;
  // The same plugin may hang on every member, and the leadership must not circle then.
  const bool plugin_hangs = with_.node.plugin_hangs();
  const bool leads = with_.node.role() == KVH_ROLE_LEADER;
  has_followed_during_hang_ = plugin_hangs && (has_followed_during_hang_ || !leads);
  // Without elections, only the operator chooses the leader.
  if (!leads || (strategy.traits() & KVH_TRAIT_ELECTS) == 0) return;
  if (cluster.own.hangs) {
    handover_.attempt(strategy, working, "the disk hangs", with_.node.steady_ms(), with_.log);
  } else if (plugin_hangs && !has_followed_during_hang_) {
    handover_.attempt(strategy, working, "a plugin hangs", with_.node.steady_ms(), with_.log);
  }
}

void DiskMonitor::publish(const ClusterHealth& cluster) {
  support::DiskHealth next;
  for (const auto& [id, peer] : cluster.peers) {
    if (peer.rejoin) next.replacing_members.push_back(id);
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
  const support::CheckedLock lock(mutex_);
  next.last_comparison_ms = has_result ? cluster.own.comparison_ms : found_.last_comparison_ms;
  next.damaged_directory = found_.damaged_directory;
  for (const std::string& id : next.refused_members) {
    if (std::ranges::count(found_.refused_members, id) != 0) continue;
    with_.log.log(engine::LogLevel::kError, "refusing " + id +
                                                ", because its disk was rolled back: this node has "
                                                "seen it in a later state");
  }
  found_ = std::move(next);
}

void DiskMonitor::look_at_files(bool is_disk_low) {
  tables_.look();
  const std::string damaged = settings_.data_dir + "/" + kDamagedDirectory;
  const bool has_damaged = with_.files.exists(damaged).value_or(false);
  {
    const support::CheckedLock lock(mutex_);
    found_.damaged_directory = has_damaged ? damaged : "";
  }
  if (with_.strategy == nullptr) return;
  if (is_disk_low) digests_->abandon("the disk is almost full");
  rejoiner_.look(*with_.strategy, board_.peers(with_.node.steady_ms()));
}

support::DiskHealth DiskMonitor::health() const {
  support::CheckedLock lock(mutex_);
  support::DiskHealth health = found_;
  lock.unlock();
  health.hangs = does_log_hang();
  health.replacement = rejoiner_.state();
  health.corrupt_table = tables_.corrupt_table();
  health.rebuilds = tables_.rebuilds();
  return health;
}

std::optional<DiskObstacle> DiskMonitor::obstacle() const {
  if (const std::string state = rejoiner_.state(); !state.empty()) {
    return DiskObstacle{"this member replaces itself: " + state};
  }
  if (is_withdrawn()) return DiskObstacle{support::kDataIsOutvoted};
  // If no member is better off, clients may as well read here.
  if (does_log_hang()) return DiskObstacle{support::kDiskHangs, do_all_hang_};
  return std::nullopt;
}

boost::json::value DiskMonitor::report() const { return board_.own().to_json(); }

Status DiskMonitor::take_report(std::string_view id, const boost::json::value* report,
                                bool is_member) {
  return board_.take({std::string(id), is_member, has_level(), with_.node.steady_ms()}, report);
}

uint64_t DiskMonitor::conditions() const {
  return (tables_.corrupt_table().empty() ? 0 : KVH_STATE_CORRUPT) |
         (rejoiner_.starts_empty() ? KVH_STATE_REJOINING : 0);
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
