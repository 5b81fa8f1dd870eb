#include "history/history_queue.hpp"

#include <algorithm>
#include <new>
#include <utility>

#include "history/history_page.hpp"

namespace kvhost::engine {
namespace {

// The history's thread is woken early for this much, so that the pages are still in the CPU's
// cache.
constexpr uint64_t kWakingBytes = 1 << 20;
constexpr std::chrono::milliseconds kSyncCheck{20};

uint64_t bytes_of(const std::vector<std::string>& pages) {
  uint64_t bytes = 0;
  for (const std::string& page : pages) bytes += page.size();
  return bytes;
}

}  // namespace

void HistoryQueue::add(std::string_view batch) {
  const std::size_t bytes = kHistoryLengthBytes + batch.size();
  if (work_.pages.empty() || work_.pages.back().size() + bytes > kHistoryPageBytes) {
    work_.pages.emplace_back().reserve(std::max(bytes, kHistoryPageBytes));
  }
  append_fixed32(work_.pages.back(), static_cast<uint32_t>(batch.size()));
  work_.pages.back().append(batch);
  bytes_.store(bytes_.load(std::memory_order_relaxed) + bytes, std::memory_order_relaxed);
}

void HistoryQueue::append(std::span<const std::string_view> batches) noexcept {
  const MutexLock lock(mutex_);
  bool is_kept = has_space() || waited_ < patience_;
  try {
    for (std::size_t i = 0; is_kept && i < batches.size(); ++i) add(batches[i]);
  } catch (const std::bad_alloc&) {
    is_kept = false;
  }
  if (!is_kept) {
    bytes_ -= bytes_of(work_.pages);
    work_.pages.clear();
    work_.gap = {last_sequence_of(batches.back()), time_of(batches.back())};
  }
  if (bytes_ >= std::min(kWakingBytes, capacity_bytes_ / 4) && !std::exchange(is_due_, true)) {
    work_due_.notify_one();
  }
}

bool HistoryQueue::wait_for_round(std::chrono::milliseconds slice) {
  if (waited_ >= patience_ || is_stopped_) return false;
  is_due_ = true;
  work_due_.notify_one();
  // Slices are counted instead of measured, so that a pause of the whole process is not a gap.
  if (!round_ended_.wait_for(mutex_, slice)) waited_ += slice;
  return true;
}

bool HistoryQueue::wait_for_space(std::chrono::milliseconds slice) {
  if (has_space()) return true;
  const MutexLock lock(mutex_);
  return has_space() || !wait_for_round(slice) || has_space();
}

bool HistoryQueue::wait_until_synced() {
  const MutexLock lock(mutex_);
  const uint64_t request = ++requested_syncs_;
  while (finished_syncs_ < request) {
    if (!wait_for_round(kSyncCheck)) return false;
  }
  return true;
}

HistoryQueue::Work HistoryQueue::take() {
  const MutexLock lock(mutex_);
  return std::exchange(work_, {});
}

void HistoryQueue::release(const Work& work) {
  const MutexLock lock(mutex_);
  bytes_ -= bytes_of(work.pages);
  round_ended_.notify_all();
}

void HistoryQueue::lose(const Work& work) noexcept {
  release(work);
  const MutexLock lock(mutex_);
  if (work_.gap) return;
  work_.gap = work.gap;
  if (work.pages.empty()) return;
  HistoryFile lost;
  extend_by_page(lost, work.pages.back());
  work_.gap = {lost.last, lost.last_ms};
}

std::optional<HistoryQueue::Round> HistoryQueue::begin_round(
    std::chrono::milliseconds longest_wait) {
  const MutexLock lock(mutex_);
  if (!is_due_ && !is_stopped_) work_due_.wait_for(mutex_, longest_wait);
  if (is_stopped_) return std::nullopt;
  return Round{requested_syncs_, requested_syncs_ > finished_syncs_};
}

void HistoryQueue::end_round(const Round& round) {
  const MutexLock lock(mutex_);
  finished_syncs_ = round.sync_request;
  is_due_ = requested_syncs_ > finished_syncs_;
  waited_ = {};
  round_ended_.notify_all();
}

void HistoryQueue::stop() {
  const MutexLock lock(mutex_);
  is_stopped_ = true;
  work_due_.notify_one();
  round_ended_.notify_all();
}

}  // namespace kvhost::engine
