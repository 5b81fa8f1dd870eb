#include "lease/expiry_keeper.hpp"

#include <pthread.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "lease/lease_records.hpp"
#include "request/step_call.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kKeeperPause{200};
// With many leases, the scans take at most this share of a core.
constexpr int kPausePerScan = 20;
// A round that ends this much too late has been suspended, or its writes have stalled.
constexpr std::chrono::seconds kSuspension{1};
constexpr std::chrono::milliseconds kSlowWrite{500};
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
        kSuspension);
    std::unique_lock lock(mutex_);
    if (changed_.wait_for(lock, pause, [this] { return is_stopping_; })) return;
    const auto planned = began + kScanStretch * scan_time_ + pause;
    if (std::chrono::steady_clock::now() > planned + kSuspension) must_restart_ = true;
  }
}

bool ExpiryKeeper::observe(uint64_t now_ms, uint64_t monotonic_ms) {
  const Ordering* const ordering = core_.ordering;
  const bool leads = ordering == nullptr || ordering->facts().role == KVH_ROLE_LEADER;
  const std::string leader = leads ? "" : "at " + ordering->leader_hint().value_or("");
  const auto offset_ms = static_cast<int64_t>(now_ms - monotonic_ms);
  const bool has_leapt = offset_ms - std::exchange(clock_offset_ms_, offset_ms) > kMarginMs;
  const bool has_new_leader = std::exchange(leader_, leader) != leader;
  if (std::exchange(must_restart_, false) || has_leapt || has_new_leader) timed_since_ms_ = now_ms;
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
  Work work;
  // A corrupt table must not keep the rest from expiring. Client requests report the cause.
  bool is_complete = collect_leases(engine, now_ms, work).is_ok();
  for (uint32_t space = 0; space < kClientSpaces; ++space) {
    if (engine.tracked_from(space) == 0) continue;
    is_complete = collect_expired(engine, space, now_ms, work).is_ok() && is_complete;
  }
  scan_time_ = thread_cpu_time() - started;
  idle_version_ = work.is_idle && is_complete ? version : UINT64_MAX;
  if (work.batches.empty()) return false;
  must_restart_ = (work.closes != 0 && !can_write_promptly()) || !submit(work);
  return !must_restart_;
}

Status ExpiryKeeper::collect_leases(engine::Engine& engine, uint64_t now_ms, Work& work) {
  std::vector<LeaseState> closed;
  uint64_t open = 0;
  KVHOST_TRY(visit_leases(engine, [&](const LeaseState& lease) {
    work.is_idle = false;
    if (!lease.is_open) {
      if (closed.size() < kClosesPerRound) closed.push_back(lease);
      return;
    }
    ++open;
    if (lease.remaining_ms(now_ms, timed_since_ms_) > -kMarginMs) return;
    if (work.closes == kClosesPerRound) return;
    work.batches.push_back(close_batch(lease.id, lease.version));
    ++work.closes;
  }));
  core_.counters->leases = open;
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

// A close that waited in the log through an outage would end a lease that nobody could renew.
bool ExpiryKeeper::can_write_promptly() {
  const auto started = std::chrono::steady_clock::now();
  Work probe;
  probe.batches.push_back(renew_batch(0));  // no lease has this id
  return submit(probe) && std::chrono::steady_clock::now() - started < kSlowWrite;
}

bool ExpiryKeeper::submit(const Work& work) {
  const uint64_t deadline_ns =
      monotonic_ns() + static_cast<uint64_t>(core_.settings.request_timeout.count());
  for (std::size_t i = 0; i < work.batches.size(); ++i) {
    const std::function<void(const WriteOutcome&)> count =
        [this, is_close = i < work.closes](const WriteOutcome& outcome) {
          if (is_close && outcome.status.is_ok()) ++core_.counters->expired_leases;
          const std::lock_guard lock(mutex_);
          has_failed_ = has_failed_ || !outcome.has_result();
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
  return !std::exchange(has_failed_, false) && !is_stopping_;
}

}  // namespace kvhost::host
