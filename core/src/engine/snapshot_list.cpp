#include "engine/snapshot_list.hpp"

#include <algorithm>

#include "base/assert.hpp"

namespace kvhost::engine {

class SnapshotList::Handle final : public Snapshot {
 public:
  Handle(std::shared_ptr<SnapshotList> list, SequenceNumber sequence, uint64_t time_ms = 0)
      : list_(std::move(list)), sequence_(sequence), time_ms_(time_ms) {}
  ~Handle() override { list_->release(sequence_); }
  uint64_t sequence() const override { return sequence_; }
  uint64_t time_ms() const override { return time_ms_; }

 private:
  std::shared_ptr<SnapshotList> list_;
  SequenceNumber sequence_;
  uint64_t time_ms_;
};

class SnapshotList::FloorHold final : public Snapshot {
 public:
  FloorHold(std::shared_ptr<SnapshotList> list, const std::atomic<SequenceNumber>& visible)
      : list_(std::move(list)) {
    MutexLock lock(list_->mutex_);
    hold_ = list_->floor_holds_.insert(visible.load(std::memory_order_acquire));
    list_->held_floor_ = *list_->floor_holds_.begin();
  }
  ~FloorHold() override {
    MutexLock lock(list_->mutex_);
    list_->floor_holds_.erase(hold_);
    list_->held_floor_ = list_->floor_holds_.empty() ? kMaxSequence : *list_->floor_holds_.begin();
  }
  uint64_t sequence() const override { return *hold_; }

 private:
  std::shared_ptr<SnapshotList> list_;
  std::multiset<SequenceNumber>::iterator hold_;
};

std::unique_ptr<Snapshot> SnapshotList::hold_floor(const std::atomic<SequenceNumber>& visible) {
  return std::make_unique<FloorHold>(shared_from_this(), visible);
}

std::unique_ptr<Snapshot> SnapshotList::acquire(const std::atomic<SequenceNumber>& visible) {
  MutexLock lock(mutex_);
  const SequenceNumber sequence = visible.load(std::memory_order_acquire);
  ++held_[sequence];
  return std::make_unique<Handle>(shared_from_this(), sequence);
}

std::unique_ptr<Snapshot> SnapshotList::acquire_at(SequenceNumber sequence, uint64_t time_ms) {
  MutexLock lock(mutex_);
  ++held_[sequence];
  return std::make_unique<Handle>(shared_from_this(), sequence, time_ms);
}

void SnapshotList::release(SequenceNumber sequence) {
  std::function<void()> callback;
  {
    MutexLock lock(mutex_);
    const auto found = held_.find(sequence);
    KVHOST_ASSERT(found != held_.end(), "a snapshot was released twice");
    if (--found->second > 0) return;
    held_.erase(found);
    if (sequence < floor()) callback = on_release_;
  }
  if (callback) callback();
}

std::vector<SequenceNumber> SnapshotList::held() const {
  MutexLock lock(mutex_);
  std::vector<SequenceNumber> numbers;
  numbers.reserve(held_.size());
  for (const auto& [sequence, holders] : held_) numbers.push_back(sequence);
  return numbers;
}

SequenceNumber SnapshotList::oldest() const {
  const SequenceNumber lowest = floor();
  MutexLock lock(mutex_);
  return held_.empty() ? lowest : std::min(lowest, held_.begin()->first);
}

std::size_t SnapshotList::count() const {
  MutexLock lock(mutex_);
  std::size_t total = 0;
  for (const auto& [sequence, holders] : held_) total += holders;
  return total;
}

void SnapshotList::on_release(std::function<void()> callback) {
  MutexLock lock(mutex_);
  on_release_ = std::move(callback);
}

}  // namespace kvhost::engine
