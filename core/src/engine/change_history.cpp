#include "kvhost/engine/change_history.hpp"

#include <algorithm>
#include <cstring>
#include <new>
#include <string>

#include "history/history_page.hpp"

namespace kvhost::engine {

// Resolved batches, each after its length. Readers take no lock for the bytes below `used`.
struct ChangeHistory::Chunk {
  uint64_t after_version = 0;
  std::size_t capacity = 0;
  std::unique_ptr<char[]> bytes;
  std::atomic<std::size_t> used{0};
};

uint64_t ChangeHistory::oldest_version() const {
  const std::lock_guard lock(mutex_);
  return oldest_version_;
}

Status ChangeHistory::check(uint64_t version) const {
  const std::lock_guard lock(mutex_);
  return check_locked(version);
}

Status ChangeHistory::check_locked(uint64_t version) const {
  if (version >= oldest_version_ || version == same_as_oldest_) return {};
  return {StatusCode::COMPACTED, "the changes after version " + std::to_string(version) +
                                     " are not in the history, which begins after version " +
                                     std::to_string(oldest_version_)};
}

Status ChangeHistory::read(uint64_t version, Page& page) const {
  page.changes.clear();
  page.pin = nullptr;
  std::shared_ptr<const Chunk> chunk;
  {
    const std::lock_guard lock(mutex_);
    KVHOST_TRY(check_locked(version));
    page.version = version = std::max(version, oldest_version_);
    const auto next = std::ranges::partition_point(
        chunks_, [version](const auto& one) { return one->after_version <= version; });
    if (next == chunks_.begin()) return {};
    chunk = *std::prev(next);
  }
  decode_changes({chunk->bytes.get(), chunk->used.load(std::memory_order_acquire)}, page);
  page.pin = std::move(chunk);
  return {};
}

void ChangeHistory::wait(uint64_t version, std::chrono::steady_clock::time_point until) {
  std::unique_lock lock(wait_mutex_);
  woken_.wait_until(lock, until, [&] {
    wants_wakeup_ = version != UINT64_MAX;
    return is_interrupted_ || last_version_ > version;
  });
  wants_wakeup_ = is_interrupted_ = false;
}

void ChangeHistory::interrupt() {
  {
    const std::lock_guard lock(wait_mutex_);
    is_interrupted_ = true;
  }
  woken_.notify_one();
}

void ChangeHistory::reset(uint64_t last_write, uint64_t version) {
  {
    const std::lock_guard lock(mutex_);
    chunks_.clear();
    tail_ = nullptr;
    bytes_ = 0;
    same_as_oldest_ = last_write;
    last_version_ = oldest_version_ = version;
  }
  interrupt();
}

void ChangeHistory::start_chunk(std::size_t bytes, uint64_t after_version) {
  auto chunk = std::make_shared<Chunk>();
  chunk->after_version = after_version;
  chunk->capacity = std::max<uint64_t>(bytes, std::min(kHistoryPageBytes, capacity_bytes_ / 4));
  chunk->bytes = std::make_unique_for_overwrite<char[]>(chunk->capacity);
  const std::lock_guard lock(mutex_);
  chunks_.push_back(chunk);
  tail_ = chunk.get();
  bytes_ += chunk->capacity;
  while (bytes_ > capacity_bytes_) {
    bytes_ -= chunks_.front()->capacity;
    chunks_.pop_front();
    same_as_oldest_ = oldest_version_ = chunks_.front()->after_version;
  }
}

void ChangeHistory::append(std::string_view payload) noexcept {
  const std::size_t bytes = kHistoryLengthBytes + payload.size();
  if (tail_ == nullptr || tail_->used.load(std::memory_order_relaxed) + bytes > tail_->capacity) {
    const uint64_t last = last_sequence_of(payload);
    if (bytes > capacity_bytes_) return reset(last, last);
    try {
      start_chunk(bytes, LogBatchDecoder(payload).header().first_sequence - 1);
    } catch (const std::bad_alloc&) {
      return reset(last, last);
    }
  }
  const std::size_t used = tail_->used.load(std::memory_order_relaxed);
  char* const at = tail_->bytes.get() + used;
  store_fixed32(at, static_cast<uint32_t>(payload.size()));
  std::memcpy(at + kHistoryLengthBytes, payload.data(), payload.size());
  tail_->used.store(used + bytes, std::memory_order_release);
}

void ChangeHistory::publish(uint64_t version) noexcept {
  last_version_ = version;
  if (wants_wakeup_ && wants_wakeup_.exchange(false)) interrupt();
}

}  // namespace kvhost::engine
