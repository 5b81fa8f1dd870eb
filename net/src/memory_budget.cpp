#include "memory_budget.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::net {
namespace {

constexpr uint64_t kReaderPatienceNs = 1'000'000'000;
constexpr uint64_t kSenderPatienceNs = 5'000'000'000;
constexpr uint64_t kClogPatienceNs = 5'000'000'000;
constexpr uint64_t kBacklogPatienceNs = 3'000'000'000;
// An admitted value may never be sent, for example if the client asked only for its length. It
// stops counting after this time, unless a loop is stalled and may still have it in its queue.
constexpr std::chrono::milliseconds kAdmissionLife{200};
constexpr std::chrono::milliseconds kAdmissionPoll{10};

}  // namespace

void MemoryBudget::report_to(Series gauge) {
  const std::lock_guard lock(mutex_);
  gauge_ = gauge;
}

void MemoryBudget::set(Share& share, uint64_t input_bytes, uint64_t output_bytes, uint64_t now_ns) {
  const uint64_t input = input_bytes > kFreeBytes ? input_bytes : 0;
  const uint64_t output = output_bytes > kFreeBytes ? output_bytes : 0;
  if (input == share.input_ && output == share.output_) return;
  const uint64_t before = share.input_ + share.output_;
  update(share, input, output, now_ns);
  memory_->change(support::RequestMemory::Use::kConnections, before, input + output);
}

void MemoryBudget::update(Share& share, uint64_t input, uint64_t output, uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  if (output != 0) outputs_.insert(output);
  if (share.output_ != 0) outputs_.erase(outputs_.find(share.output_));
  output_ += output - share.output_;
  share.output_ = output;
  if (input != 0 && share.input_ == 0) share.place_ = line_.insert(line_.end(), &share);
  if (input == 0 && share.input_ != 0) line_.erase(share.place_);
  input_ += input - share.input_;
  share.input_ = input;

  first_ = line_.empty() ? nullptr : line_.front();
  KVHOST_INVARIANT(line_.empty() == (input_ == 0) && outputs_.empty() == (output_ == 0),
                   "the budget's totals do not match its shares");
  if (input_ + output_ <= limit_ || outputs_.empty() ||
      output_ - *outputs_.rbegin() <= limit_ / 2) {
    if (clogged_since_ns_.exchange(0) != 0) room_.notify_all();
  } else if (clogged_since_ns_ == 0) {
    clogged_since_ns_ = now_ns;
  }
  gauge_.set(static_cast<double>(input_ + output_));
}

bool MemoryBudget::admit_reply(uint64_t bytes, std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  while (true) {
    const auto now = std::chrono::steady_clock::now();
    expire_admissions(now);
    const bool fits = admitted_ + output_ + memory_->backlog() + bytes <= limit_;
    if (clogged_since_ns_ == 0 && (admitted_ == 0 || fits)) break;
    if (now >= deadline) return false;
    room_.wait_until(lock, std::min(deadline, now + kAdmissionPoll));
  }
  admitted_ += bytes;
  return true;
}

void MemoryBudget::expire_admissions(std::chrono::steady_clock::time_point now) {
  if (admitted_ != 0 && now >= admitted_at_ + kAdmissionLife) {
    if (!has_probed_) loops_.send();
    has_probed_ = true;
    if (loops_.have_all_answered()) admitted_ = 0;
  }
  if (admitted_ != 0) return;
  admitted_at_ = now;
  has_probed_ = false;
}

void MemoryBudget::note_reply(Share& share, uint64_t bytes) {
  if (bytes > kFreeBytes) {
    const std::lock_guard lock(mutex_);
    admitted_ -= std::min(admitted_, bytes);
    room_.notify_all();
  }
  if (share.input_ == 0 || first_ != &share) return;
  const std::lock_guard lock(mutex_);
  line_.splice(line_.end(), line_, share.place_);
  first_ = line_.front();
}

bool MemoryBudget::may_read(const Share& share, uint64_t now_ns) {
  if (!memory_->is_exceeded()) return true;
  if (clogged_since_ns_ != 0) return false;
  return share.input_ == 0 || (first_ == &share && !must_wait_for_backlog(now_ns));
}

// A backlog stays for as long as a disk hangs or a quorum is lost. Requests must then reach the
// store, so that their clients get an error.
bool MemoryBudget::must_wait_for_backlog(uint64_t now_ns) {
  if (memory_->backlog() <= limit_ / 4) return false;
  const std::lock_guard lock(mutex_);
  const uint64_t steps = memory_->drain_steps();
  if (std::exchange(drain_steps_, steps) != steps || backlog_patience_ns_ == 0) {
    backlog_patience_ns_ = now_ns + kBacklogPatienceNs;
  }
  return now_ns < backlog_patience_ns_;
}

bool MemoryBudget::must_close(Share& share, Stall stall, uint64_t now_ns) {
  const uint64_t elapsed_ns = now_ns - std::exchange(share.polled_ns_, now_ns);
  const auto observe = [elapsed_ns](uint64_t& seen_ns, uint64_t lasted_ns) {
    if (lasted_ns <= elapsed_ns) seen_ns = 0;
    seen_ns = std::min(lasted_ns, seen_ns + std::min(elapsed_ns, 2 * kPollNs));
  };
  const uint64_t since_ns = clogged_since_ns_;
  observe(share.not_sending_ns_, stall.sending_ns);
  observe(share.not_reading_ns_, stall.reading_ns);
  observe(share.clogged_ns_, since_ns == 0 || since_ns > now_ns ? 0 : now_ns - since_ns);

  if (!memory_->is_exceeded()) return false;
  const std::lock_guard lock(mutex_);
  if (clogged_since_ns_ == 0) {
    return first_ == &share && line_.size() > 1 && share.not_sending_ns_ >= kSenderPatienceNs;
  }
  if (share.output_ == 0) return false;
  return share.not_reading_ns_ >= kReaderPatienceNs ||
         (share.clogged_ns_ >= kClogPatienceNs && share.output_ == *outputs_.rbegin());
}

}  // namespace kvhost::net
