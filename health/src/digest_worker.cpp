#include "kvhost/health/digest_worker.hpp"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "kvhost/detail/boundary.hpp"

namespace kvhost::host {
namespace {

constexpr uint64_t kSliceBytes = 256 << 10;
// The worker is busy for a twentieth of the time, and reads at most 32 MiB/s, like a scrub.
constexpr int kPausePerWork = 19;
constexpr std::chrono::nanoseconds kShortestPause = std::chrono::milliseconds(8);
constexpr std::chrono::nanoseconds kLongestPause = std::chrono::seconds(1);

}  // namespace

DigestWorker::DigestWorker(ReportBoard& board, engine::Logger& log)
    : board_(board), log_(log), thread_([this](const std::stop_token& stop) {
        ::pthread_setname_np(::pthread_self(), "kvhost-compare");
        while (!stop.stop_requested()) detail::swallowed([&] { run(stop); });
      }) {}

void DigestWorker::begin(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan) {
  const support::CheckedLock lock(mutex_);
  next_.emplace(Job{index, std::move(scan)});
  running_ = index;
  board_.update([&](HealthReport& own) {
    own.comparison_ms = now_ms;
    own.is_comparing = true;
  });
  has_next_.notify_one();
}

void DigestWorker::abandon(const std::string& why) {
  const support::CheckedLock lock(mutex_);
  if (running_ == 0) return;
  next_.emplace(Job{std::exchange(running_, 0), Status(StatusCode::CANCELLED, why)});
  has_next_.notify_one();
}

void DigestWorker::run(const std::stop_token& stop) {
  support::CheckedLock lock(mutex_);
  has_next_.wait(lock, stop, [this]() KVHOST_HOLDING(mutex_) { return next_.has_value(); });
  if (!next_ || stop.stop_requested()) return;
  Job job = std::move(*next_);
  next_.reset();
  lock.unlock();
  const Status done = job.scan ? compute(*job.scan, stop) : job.scan.status();
  lock.lock();
  if (next_ || stop.stop_requested()) return;
  running_ = 0;
  board_.update([&](HealthReport& own) {
    own.is_comparing = false;
    own.has_left_out = !done;
    if (done) own.compared = {job.index, job.scan->digest().words[0]};
  });
  if (done) return;
  log_.log(engine::LogLevel::kWarning, "this member leaves out the comparison at index " +
                                           std::to_string(job.index) + ": " + done.message());
}

Status DigestWorker::compute(engine::DigestScan& scan, const std::stop_token& stop) {
  for (;;) {
    const auto began = std::chrono::steady_clock::now();
    KVHOST_TRY_ASSIGN(const bool is_complete, scan.advance(kSliceBytes));
    if (is_complete) return {};
    const std::chrono::nanoseconds work = std::chrono::steady_clock::now() - began;
    support::CheckedLock lock(mutex_);
    has_next_.wait_for(lock, stop, std::clamp(kPausePerWork * work, kShortestPause, kLongestPause),
                       [this]() KVHOST_HOLDING(mutex_) { return next_.has_value(); });
    if (next_ || stop.stop_requested()) return {StatusCode::CANCELLED, "it was interrupted"};
  }
}

}  // namespace kvhost::host
