#include "file/fault_records.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "base/mutex.hpp"
#include "kvhost/engine/disk_faults.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kMostCorruptTables = 64;

// The start times of the waits; 0 marks a free slot. If all are taken, a new wait is not the
// oldest.
std::array<std::atomic<int64_t>, 32> log_waits{};

int64_t coarse_time_ns() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

struct CorruptTables {
  Mutex mutex;
  std::vector<std::string> paths KVHOST_GUARDED_BY(mutex);
  LastScrub scrub KVHOST_GUARDED_BY(mutex);
};

CorruptTables& corrupt_tables() {
  static CorruptTables tables;
  return tables;
}

}  // namespace

LogWait::LogWait() {
  const int64_t now = coarse_time_ns();
  for (std::atomic<int64_t>& slot : log_waits) {
    int64_t free = 0;
    if (!slot.compare_exchange_strong(free, now, std::memory_order_relaxed)) continue;
    slot_ = &slot;
    return;
  }
}

LogWait::~LogWait() {
  if (slot_ != nullptr) slot_->store(0, std::memory_order_relaxed);
}

std::chrono::nanoseconds longest_log_wait() {
  const int64_t now = coarse_time_ns();
  int64_t oldest = now;
  for (const std::atomic<int64_t>& slot : log_waits) {
    const int64_t began = slot.load(std::memory_order_relaxed);
    if (began != 0) oldest = std::min(oldest, began);
  }
  return std::chrono::nanoseconds(now - oldest);
}

void note_corrupt_table(const std::string& path) {
  CorruptTables& tables = corrupt_tables();
  const MutexLock lock(tables.mutex);
  if (tables.paths.size() < kMostCorruptTables && std::ranges::count(tables.paths, path) == 0) {
    tables.paths.push_back(path);
  }
}

void note_scrub(bool is_clean) {
  CorruptTables& tables = corrupt_tables();
  const MutexLock lock(tables.mutex);
  tables.scrub = {tables.scrub.number + 1, is_clean};
}

LastScrub last_scrub() {
  CorruptTables& tables = corrupt_tables();
  const MutexLock lock(tables.mutex);
  return tables.scrub;
}

std::vector<std::string> take_corrupt_tables() {
  CorruptTables& tables = corrupt_tables();
  const MutexLock lock(tables.mutex);
  return std::exchange(tables.paths, {});
}

}  // namespace kvhost::engine
