#include "kvhost/healing/live_monitor.hpp"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/disk_faults.hpp"
#include "kvhost/engine/reserved_space.hpp"
#include "kvhost/size_text.hpp"
#include "support/periodic_thread.hpp"

namespace kvhost::host {
namespace {

using std::chrono::nanoseconds;

// The reads keep a thread busy for a twentieth of the time, at up to 32 MiB/s like a scrub.
constexpr int kPausePerWork = 19;
constexpr nanoseconds kShortestPause = std::chrono::milliseconds(8);
constexpr nanoseconds kLongestPause = std::chrono::seconds(1);
constexpr nanoseconds kIdlePause = std::chrono::milliseconds(200);

class EngineNode final : public MonitoredNode {
 public:
  explicit EngineNode(LiveMonitor::Parts parts)
      : with_(std::move(parts)), state_(with_.strategy ? &with_.strategy->state : nullptr) {}

  int64_t steady_ms() const override { return boot_ms(); }
  uint64_t store_ms() const override { return with_.engine.now_ms(); }
  uint64_t random_id() override { return random_health_id(); }
  uint64_t database_id() const override { return with_.engine.identity().id; }

  uint64_t feature_level() const override { return state_->members()->level(); }
  uint32_t role() const override { return state_->role(); }
  kvh_position applied() const override { return state_->applied(); }
  bool is_sealed() const override { return !state_->seal().refusal().is_ok(); }

  // A process has one node, so the engine's records of the process are those of this node.
  nanoseconds longest_log_wait() const override { return engine::longest_log_wait(); }
  std::vector<std::string> take_corrupt_tables() override { return engine::take_corrupt_tables(); }
  engine::LastScrub last_scrub() const override { return engine::last_scrub(); }
  Status check_table(const std::string& name) override {
    return with_.engine.scrub({.bytes_per_second = 0, .only_table = name}).status();
  }
  uint64_t data_bytes() const override {
    uint64_t bytes = 0;
    for (const auto& level : with_.engine.statistics().levels) bytes += level.bytes;
    return bytes;
  }
  void scrub() override {
    if (is_scrubbing_.exchange(true)) return;
    scrubber_ = std::jthread([this] {
      ::pthread_setname_np(::pthread_self(), "kvhost-scrub");
      detail::swallowed([this] { run_scrub(); });
      is_scrubbing_ = false;
    });
  }

  bool plugin_hangs() const override { return with_.plugin_hangs(); }
  bool stop() override { return with_.stop_node(); }

 private:
  void run_scrub() {
    const auto report = with_.engine.scrub({});
    if (!report) return;  // An operator's scrub runs, or the node stops.
    with_.log.log(report->damage.empty() ? engine::LogLevel::kInfo : engine::LogLevel::kError,
                  "the scheduled scrub has read " + count_text(report->tables, "table") +
                      ", and found " + std::to_string(report->damage.size()) + " corrupt");
  }

  const LiveMonitor::Parts with_;
  StateMachine* const state_;
  std::atomic<bool> is_scrubbing_{false};
  std::jthread scrubber_;
};

nanoseconds read_slowly(DiskMonitor& monitor) {
  const auto began = std::chrono::steady_clock::now();
  if (!monitor.read_some()) return kIdlePause;
  const nanoseconds work = std::chrono::steady_clock::now() - began;
  return std::clamp(kPausePerWork * work, kShortestPause, kLongestPause);
}

}  // namespace

Result<std::unique_ptr<LiveMonitor>> LiveMonitor::open(Parts parts, DiskMonitor::Settings settings,
                                                       RejoinStart start) {
  auto live = std::make_unique<LiveMonitor>();
  Ordering* const ordering = parts.strategy ? &parts.strategy->ordering : nullptr;
  engine::Logger& log = parts.log;
  live->node_ = std::make_unique<EngineNode>(std::move(parts));
  KVHOST_TRY_ASSIGN(live->monitor_,
                    DiskMonitor::open({engine::posix_file_system(), *live->node_, ordering, log},
                                      std::move(settings), std::move(start)));
  DiskMonitor& monitor = *live->monitor_;
  live->reads_ =
      support::repeat_on_thread("kvhost-compare", {}, [&monitor] { return read_slowly(monitor); });
  if (ordering == nullptr) return live;
  live->beats_ = support::repeat_on_thread("kvhost-pulse", {}, [&monitor] {
    // On a full copy-on-write disk, the beats would use it up.
    engine::deny_reserve_to_thread();
    monitor.beat();
    return DiskMonitor::kBeatInterval;
  });
  return live;
}

void LiveMonitor::start() {
  looks_ = support::repeat_on_thread("kvhost-health", {}, [this] {
    monitor_->look();
    return DiskMonitor::kLookInterval;
  });
}

void LiveMonitor::release() {
  reads_ = {};
  beats_ = {};
  monitor_->close();
}

}  // namespace kvhost::host
