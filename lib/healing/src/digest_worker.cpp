#include "kvhost/healing/digest_worker.hpp"

#include <memory>
#include <utility>

namespace kvhost::host {

DigestSlices slices_of(Result<engine::DigestScan> scan) {
  constexpr uint64_t kSliceBytes = 256 << 10;
  return [scan = std::make_shared<Result<engine::DigestScan>>(
              std::move(scan))]() -> Result<std::optional<uint64_t>> {
    if (!*scan) return scan->error();
    KVHOST_TRY_ASSIGN(const bool is_complete, (*scan)->advance(kSliceBytes));
    return is_complete ? std::optional((*scan)->digest().words[0]) : std::nullopt;
  };
}

void DigestWorker::begin(uint64_t index, uint64_t now_ms, DigestSlices slices) {
  const detail::MutexLock lock(mutex_);
  next_.emplace(Job{index, std::move(slices)});
  running_ = index;
  board_.update([&](HealthReport& own) {
    own.comparison_ms = now_ms;
    own.is_comparing = true;
  });
}

void DigestWorker::abandon(const std::string& why) {
  const detail::MutexLock lock(mutex_);
  if (running_ == 0) return;
  next_.emplace(Job{std::exchange(running_, 0), slices_of(Status(StatusCode::CANCELLED, why))});
}

bool DigestWorker::step() {
  detail::MutexLock lock(mutex_);
  // Releasing a job may delete tables, so that happens outside the lock.
  std::optional<Job> ended = std::exchange(next_, std::nullopt);
  lock.unlock();
  if (ended) job_.swap(ended);
  ended.reset();
  if (!job_) return false;
  const Result<std::optional<uint64_t>> digest = job_->slices();
  if (digest && !*digest) return true;
  const uint64_t index = job_->index;
  job_.reset();
  lock.lock();
  if (next_) return true;
  running_ = 0;
  board_.update([&](HealthReport& own) {
    own.is_comparing = false;
    own.has_left_out = !digest;
    if (digest) own.compared = {index, digest->value_or(0)};
  });
  if (digest) return false;
  log_.log(engine::LogLevel::kWarning, "this member leaves out the comparison at index " +
                                           std::to_string(index) + ": " + digest.error().message());
  return false;
}

}  // namespace kvhost::host
