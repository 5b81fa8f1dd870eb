#include "kvhost/health/disk_monitor.hpp"

#include <pthread.h>

#include <algorithm>
#include <boost/json/value.hpp>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/disk_faults.hpp"
#include "support/disk_findings.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kMonitorLook{500};
constexpr std::chrono::seconds kLongestLogWait{10};
// After a pause of the whole process, one look may come before the sync that has long finished.
constexpr int kLooksForHang = 2;

bool does_log_hang() { return engine::longest_log_wait() >= kLongestLogWait; }

bool serves(const support::ClusterView& view) {
  return view.membership == "member" && view.obstacle.empty() && !view.lacks_quorum &&
         view.leader_commit_index.value_or(0) != 0;
}

bool lists(const support::ClusterView& view, const std::string& id) {
  return std::ranges::count(view.peers, id, &support::ViewPeer::id) != 0;
}

}  // namespace

DiskMonitor::DiskMonitor(Parts parts, RejoinStart start)
    : with_(std::move(parts)),
      rejoiner_({with_.files, with_.data_dir, with_.strategy ? with_.strategy->ordering.name() : "",
                 board_, with_.log, with_.replacement_obstacle, with_.stop_node},
                std::move(start)),
      schedule_(static_cast<uint64_t>(with_.check_interval.count()), with_.engine.identity().id) {}

Result<std::unique_ptr<DiskMonitor>> DiskMonitor::open(Parts parts, RejoinStart start) {
  std::unique_ptr<DiskMonitor> monitor(new DiskMonitor(std::move(parts), std::move(start)));
  const Parts& with = monitor->with_;
  if (!with.strategy) return monitor;
  if (!monitor->rejoiner_.asks()) {
    const auto applied = [&state = with.strategy->state] { return state.applied(); };
    KVHOST_TRY_ASSIGN(monitor->pulse_,
                      Pulse::start(with.files, with.data_dir,
                                   {monitor->board_, with.log, applied, with.is_lossy}));
  }
  monitor->digests_ = std::make_unique<DigestWorker>(monitor->board_, with.log);
  monitor->checks_.emplace(*with.strategy, monitor->board_, with.log,
                           static_cast<uint64_t>(with.check_interval.count()));
  monitor->desk_.emplace(with.strategy->ordering, with.log);
  monitor->is_withdrawn_ = monitor->rejoiner_.asks() || monitor->board_.memory().is_withdrawn;
  return monitor;
}

void DiskMonitor::start() {
  thread_ = std::jthread([this](const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), "kvhost-health");
    while (!stop.stop_requested()) {
      detail::swallowed([this] { look(); });
      support::CheckedLock lock(mutex_);
      stopping_.wait_for(lock, stop, kMonitorLook, [] { return false; });
    }
  });
}

void DiskMonitor::release() {
  digests_.reset();
  pulse_.reset();
}

bool DiskMonitor::has_level() const {
  return with_.strategy && with_.strategy->state.members()->level() >= kHealingLevel;
}

void DiskMonitor::look() {
  const bool has_hung = hanging_looks_ >= kLooksForHang;
  hanging_looks_ = does_log_hang() ? std::min(hanging_looks_ + 1, kLooksForHang) : 0;
  if (const bool hangs = hanging_looks_ >= kLooksForHang; hangs != has_hung) {
    board_.update([&](HealthReport& own) { own.hangs = hangs; });
    with_.log.log(hangs ? engine::LogLevel::kError : engine::LogLevel::kInfo,
                  hangs ? support::kDiskHangs : "the disk responds again");
  }
  const bool is_due = schedule_.has_passed(with_.engine.now_ms());
  if (with_.strategy) return look_at_cluster(*with_.strategy, is_due);
  if (is_due) tables_.scrub();
}

void DiskMonitor::look_at_cluster(const RunningStrategy& strategy, bool is_due) {
  const support::ClusterView view = strategy.ordering.view();
  PeerReports peers = board_.peers(boot_ms());
  is_withdrawn_ = rejoiner_.asks() || board_.memory().is_withdrawn;
  const bool leads = strategy.leads() && serves(view) && hanging_looks_ == 0 && !is_withdrawn_;
  std::vector<RejoinAnswer> answers;
  if (leads && has_level() && desk_) answers = desk_->look(view, peers, boot_ms());
  const auto adopted = leads ? refusal_to_adopt(view, peers) : std::nullopt;
  board_.update([&](HealthReport& own) {
    own.leads = leads;
    own.answers = std::move(answers);
    own.refused.clear();
    if (adopted) own.refused.push_back(*adopted);
  });
  // Until it serves, a strategy may list the members of its configuration or of an old entry.
  if (serves(view) && strategy.state.applied_index() >= view.leader_commit_index) {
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
  if (is_due && !checks_->can_compare(cluster)) tables_.scrub();
  checks_->look(cluster, is_due, with_.engine.now_ms());
  if (checks_->must_withdraw() && !own.is_withdrawn && pulse_ != nullptr) pulse_->withdraw();
}

void DiskMonitor::look_at_hang(const RunningStrategy& strategy, const ClusterHealth& cluster) {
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
  const bool plugin_hangs = with_.plugin_hangs();
  const bool leads = strategy.leads();
  has_followed_during_hang_ = plugin_hangs && (has_followed_during_hang_ || !leads);
  // Without elections, only the operator chooses the leader.
  if (!leads || (strategy.ordering.traits() & KVH_TRAIT_ELECTS) == 0) return;
  if (cluster.own.hangs) {
    handover_.attempt(strategy.ordering, working, "the disk hangs", with_.log);
  } else if (plugin_hangs && !has_followed_during_hang_) {
    handover_.attempt(strategy.ordering, working, "a plugin hangs", with_.log);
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
  const std::string damaged = with_.data_dir + "/" + kDamagedDirectory;
  const bool has_damaged = with_.files.exists(damaged).value_or(false);
  {
    const support::CheckedLock lock(mutex_);
    found_.damaged_directory = has_damaged ? damaged : "";
  }
  if (!with_.strategy) return;
  if (is_disk_low) digests_->abandon("the disk is almost full");
  rejoiner_.look(with_.strategy->ordering, board_.peers(boot_ms()));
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
  return board_.take({std::string(id), is_member, has_level(), boot_ms()}, report);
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
  if (digests_ != nullptr) digests_->begin(index, now_ms, std::move(scan));
}

void DiskMonitor::installed() {
  tables_.installed();
  if (digests_ != nullptr) digests_->abandon("a checkpoint has replaced the database");
}

bool DiskMonitor::may_lead() const { return !is_withdrawn() && (!does_log_hang() || do_all_hang_); }

}  // namespace kvhost::host
