#include "lease/expiry_keeper.hpp"

#include <pthread.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "lease/lease_records.hpp"
#include "replica/members.hpp"
#include "request/step_call.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kKeeperPause{200};
// With many leases, the scans take at most this share of a core.
constexpr int kPausePerScan = 20;
constexpr std::chrono::seconds kLongestKeeperPause{1};
constexpr uint64_t kShortestHeartbeatMs = 100;
constexpr uint64_t kLongestHeartbeatMs = 10'000;
// A busy machine may stretch a scan by this factor.
constexpr int kScanStretch = 5;
constexpr std::size_t kClosesPerRound = 1'000;
// The cleanups of one round stop growing at this size.
constexpr std::size_t kCleanupBytesPerRound = 1 << 20;
constexpr std::size_t kExpiryBatchBytes = 64 << 10;

std::chrono::nanoseconds thread_cpu_time() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

// A longer delay is an interruption: the node was suspended, or a write has waited for a quorum. A
// disk that is always slow is not one.
std::chrono::milliseconds tolerated_delay(std::chrono::milliseconds last_write_delay) {
  using std::chrono::milliseconds;
  return std::min(milliseconds(500) + 2 * last_write_delay, milliseconds(2'000));
}

}  // namespace

void ExpiryKeeper::start() {
  thread_ = std::thread([this] { run(); });
}

void ExpiryKeeper::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void ExpiryKeeper::run() {
  ::pthread_setname_np(::pthread_self(), "kvhost-expiry");
  while (true) {
    const auto began = std::chrono::steady_clock::now();
    bool has_more = false;
    detail::swallowed([&] { has_more = run_round(monotonic_ns() / 1'000'000); });
    const auto pause = std::min<std::chrono::nanoseconds>(
        has_more ? scan_time_
                 : std::max<std::chrono::nanoseconds>(kKeeperPause, kPausePerScan * scan_time_),
        kLongestKeeperPause);
    std::unique_lock lock(mutex_);
    if (changed_.wait_for(lock, pause, [this] { return is_stopping_; })) return;
    const auto planned = began + kScanStretch * scan_time_ + pause;
    round_.delay = std::chrono::ceil<std::chrono::milliseconds>(
        std::max(std::chrono::steady_clock::now(), planned) - planned);
  }
}

bool ExpiryKeeper::observe(uint64_t now_ms, uint64_t monotonic_ms) {
  const Ordering* const ordering = core_.ordering;
  const bool leads = ordering == nullptr || ordering->facts().role == KVH_ROLE_LEADER;
  const std::string leader = leads ? "" : "at " + ordering->leader_hint().value_or("");
  const bool has_new_leader = std::exchange(leader_, leader) != leader;
  const Round last = std::exchange(round_, {now_ms, monotonic_ms});
  const std::chrono::milliseconds tolerated = tolerated_delay(write_delay_);
  if (last.has_written && !last.has_failed) write_delay_ = last.delay;

  const bool has_stalled = last.delay > tolerated;
  const uint64_t counted_ms =
      has_stalled ? static_cast<uint64_t>(tolerated.count()) : monotonic_ms - last.monotonic_ms;
  const bool has_leapt = now_ms > last.now_ms + counted_ms + kMarginMs;
  if (last.has_failed || has_new_leader) {
    clock_.resume(now_ms, /*was_interrupted=*/true);
  } else if (has_stalled || has_leapt) {
    if (leads) clock_.confirm(std::min(now_ms, last.now_ms + counted_ms));
    clock_.resume(now_ms, has_stalled);
  }
  return leads;
}

bool ExpiryKeeper::run_round(uint64_t monotonic_ms) {
  engine::Engine& engine = *core_.engine.load(std::memory_order_acquire);
  const uint64_t now_ms = engine.now_ms();
  const uint64_t version = engine.last_sequence();
  scan_time_ = {};
  if (!observe(now_ms, monotonic_ms)) core_.counters->leases = 0;
  if (!leader_.empty() || version == idle_version_) return false;
  const auto started = thread_cpu_time();
  const LeaseTime time = clock_.read(engine, now_ms);
  Work work;
  // A corrupt table must not keep the rest from expiring. Client requests report the cause.
  bool is_complete = collect_leases(engine, time, work).is_ok();
  if (is_complete && work.is_idle && time.record_version.value_or(0) != 0 && may_store_uptime()) {
    // Without a lease, this deletes the record.
    work.batches.push_back(heartbeat(time, work));
  }
  for (uint32_t space = 0; space < kClientSpaces; ++space) {
    if (engine.tracked_from(space) == 0) continue;
    is_complete = collect_expired(engine, space, now_ms, work).is_ok() && is_complete;
  }
  scan_time_ = thread_cpu_time() - started;
  idle_version_ = work.is_idle && is_complete ? version : UINT64_MAX;
  return execute(time, std::move(work));
}

Status ExpiryKeeper::collect_leases(engine::Engine& engine, const LeaseTime& time, Work& work) {
  std::vector<int64_t> rewound;
  std::vector<LeaseState> closed;
  uint64_t open = 0;
  KVHOST_TRY(visit_leases(engine, [&](const LeaseState& lease) {
    work.is_idle = false;
    if (!lease.is_open) {
      if (closed.size() < kClosesPerRound) closed.push_back(lease);
      return;
    }
    ++open;
    work.oldest_renewal_ms = std::min(work.oldest_renewal_ms, lease.renewed_at_ms);
    work.shortest_ttl_ms = std::min(work.shortest_ttl_ms, lease.ttl_ms);
    if (time.is_in_future(lease.renewed_at_ms) && rewound.size() < kClosesPerRound) {
      rewound.push_back(lease.id);
    }
    if (time.remaining_ms(lease) > -kMarginMs) return;
    if (work.closes == kClosesPerRound) return;
    work.batches.push_back(close_batch(lease.id, lease.version));
    ++work.closes;
  }));
  core_.counters->leases = open;
  // These would not age until the store's time has reached their last renewal again.
  for (const int64_t id : rewound) work.batches.push_back(renew_batch(id));
  std::size_t bytes = 0;
  for (const LeaseState& lease : closed) {
    KVHOST_TRY_ASSIGN(Cleanup next, next_cleanup(engine, lease.id, lease.version));
    bytes += next.batch.bytes().size();
    work.batches.push_back(std::move(next.batch));
    if (bytes >= kCleanupBytesPerRound) break;
  }
  return {};
}

Status ExpiryKeeper::collect_expired(engine::Engine& engine, uint32_t space, uint64_t now_ms,
                                     Work& work) {
  const uint32_t index = engine::expiry_space(space);
  const std::string first_alive = engine::expiry_key(now_ms + 1, {});
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator({}, {index, {}, {}}));
  engine::WriteBatch batch;
  for (rows->seek_to_first();
       rows->valid() && rows->key() < first_alive && batch.bytes().size() < kExpiryBatchBytes;
       rows->next()) {
    batch.erase_version(space, engine::expiring_key_of(rows->key()),
                        engine::version_in(rows->value()));
    batch.erase_version(index, rows->key(), rows->version());
  }
  KVHOST_TRY(rows->status());
  if (rows->valid() || !batch.empty()) work.is_idle = false;
  if (!batch.empty()) work.batches.push_back(std::move(batch));
  return {};
}

// The uptime since the last heartbeat is lost with the leader. It is therefore kept to a small
// share of every TTL, and of the time that this leader has lasted.
bool ExpiryKeeper::is_heartbeat_due(const LeaseTime& time, const Work& work) const {
  const uint64_t interval_ms =
      std::clamp(std::min(work.shortest_ttl_ms / 10, (time.now_ms - time.interrupted_at_ms) / 4),
                 kShortestHeartbeatMs, kLongestHeartbeatMs);
  const uint64_t last_ms = std::max(heartbeat_at_ms_, work.oldest_renewal_ms);
  return last_ms < time.now_ms && time.now_ms - last_ms >= interval_ms;
}

bool ExpiryKeeper::may_store_uptime() {
  may_store_uptime_ =
      may_store_uptime_ || core_.ordering == nullptr ||
      (core_.node != nullptr && core_.node->findings().feature_level >= kLeaseUptimeLevel);
  return may_store_uptime_;
}

// A write that shows whether a renewal would succeed. If it can, it also stores the uptime.
engine::WriteBatch ExpiryKeeper::heartbeat(LeaseTime time, const Work& work) {
  heartbeat_at_ms_ = time.now_ms;
  if (!time.record_version || !may_store_uptime()) return renew_batch(0);  // no lease has this id
  time.uptime.forget_before(work.oldest_renewal_ms);
  return time.record_batch();
}

bool ExpiryKeeper::execute(const LeaseTime& time, Work work) {
  const bool has_work = !work.batches.empty();
  if (work.closes != 0) {
    // A close that waited in the log through an outage would end a lease that nobody could renew.
    const auto deadline = std::chrono::steady_clock::now() + tolerated_delay(write_delay_);
    Work probe;
    probe.batches.push_back(heartbeat(time, work));
    if (!submit(probe)) return false;
    // A lease that is overdue right after an interruption has no grace left for another one.
    const bool may_have_grace = time.interrupted_at_ms != time.now_ms;
    if (may_have_grace && std::chrono::steady_clock::now() > deadline) return false;
  } else if (is_heartbeat_due(time, work)) {
    work.batches.push_back(heartbeat(time, work));
  }
  return !work.batches.empty() && submit(work) && has_work;
}

bool ExpiryKeeper::submit(const Work& work) {
  const uint64_t deadline_ns =
      monotonic_ns() + static_cast<uint64_t>(core_.settings.request_timeout.count());
  for (std::size_t i = 0; i < work.batches.size(); ++i) {
    const std::function<void(const WriteOutcome&)> count =
        [this, is_close = i < work.closes](const WriteOutcome& outcome) {
          if (is_close && outcome.status.is_ok()) ++core_.counters->expired_leases;
          const std::lock_guard lock(mutex_);
          if (outcome.has_result()) ++evaluated_;
          if (--in_flight_ == 0) changed_.notify_all();
        };
    {
      const std::lock_guard lock(mutex_);
      ++in_flight_;
    }
    try {
      submit_and_apply(core_, work.batches[i], deadline_ns, count);
    } catch (const std::bad_alloc&) {
      count(WriteOutcome::of(Status(StatusCode::OUT_OF_MEMORY, {})));
    }
  }
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return in_flight_ == 0 || is_stopping_; });
  round_.has_written = true;
  round_.has_failed = evaluated_ == 0;
  if (!round_.has_failed) clock_.confirm(round_.now_ms);
  return std::exchange(evaluated_, 0) == work.batches.size() && !is_stopping_;
}

}  // namespace kvhost::host
