#include "lease/lease_clock.hpp"

#include <algorithm>
#include <string_view>

namespace kvhost::host {
namespace {

// It follows the leases and their members, so no scan of those finds it.
constexpr std::string_view kUptimeKey = "z";
// A new leader's time can be a little behind its predecessor's.
constexpr uint64_t kFutureToleranceMs = 10'000;

}  // namespace

int64_t LeaseTime::remaining_ms(const LeaseState& lease) const {
  const auto since = [this](uint64_t moment_ms) {
    return static_cast<int64_t>(uptime.between(moment_ms, now_ms));
  };
  const int64_t left_ms = static_cast<int64_t>(lease.ttl_ms) - since(lease.renewed_at_ms);
  if (lease.renewed_at_ms >= interrupted_at_ms) return left_ms;
  return std::clamp(kGraceMs - since(interrupted_at_ms), left_ms, left_ms + kGraceMs);
}

bool LeaseTime::is_in_future(uint64_t moment_ms) const {
  return moment_ms > now_ms + kFutureToleranceMs;
}

engine::WriteBatch LeaseTime::record_batch() const {
  engine::WriteBatch batch;
  if (const uint64_t version = record_version.value_or(0); version != 0) {
    batch.require_version(engine::kLeaseSpace, kUptimeKey, version);
  } else {
    batch.require_absent(engine::kLeaseSpace, kUptimeKey);
  }
  if (uptime.end_ms() == 0) {
    batch.erase(engine::kLeaseSpace, kUptimeKey);
  } else {
    batch.put(engine::kLeaseSpace, kUptimeKey, uptime.encode());
  }
  return batch;
}

LeaseTime LeaseClock::read(engine::Engine& engine, uint64_t now_ms) const {
  LeaseTime time;
  time.now_ms = now_ms;
  // A get() would count in the statistics of the clients' lookups.
  if (const auto rows = engine.iterator({}, {engine::kLeaseSpace, std::string(kUptimeKey), {}})) {
    engine::Iterator& row = **rows;
    row.seek_to_first();
    const bool is_found = row.valid() && row.key() == kUptimeKey;
    if (is_found) time.uptime = Uptime::decode(row.value());
    if (row.status().is_ok()) time.record_version = is_found ? row.version() : 0;
  }
  if (time.is_in_future(time.uptime.end_ms())) time.uptime = {};
  const std::lock_guard lock(mutex_);
  time.uptime.add(confirmed_);
  time.uptime.add(resumed_at_ms_, now_ms);
  time.interrupted_at_ms = std::min(interrupted_at_ms_, now_ms);
  return time;
}

void LeaseClock::confirm(uint64_t to_ms) {
  const std::lock_guard lock(mutex_);
  confirmed_.add(resumed_at_ms_, to_ms);
}

void LeaseClock::resume(uint64_t now_ms, bool was_interrupted) {
  const std::lock_guard lock(mutex_);
  resumed_at_ms_ = now_ms;
  if (was_interrupted) interrupted_at_ms_ = now_ms;
}

}  // namespace kvhost::host
