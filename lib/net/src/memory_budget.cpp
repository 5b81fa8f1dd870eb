#include "memory_budget.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::net {
namespace {

constexpr uint64_t kReaderPatienceNs = 1'000'000'000;
constexpr uint64_t kSenderPatienceNs = 5'000'000'000;
constexpr uint64_t kClogPatienceNs = 5'000'000'000;
constexpr uint64_t kBacklogPatienceNs = 3'000'000'000;
constexpr uint64_t kShortPatienceNs = 250'000'000;
constexpr uint64_t kTurnPatienceNs = 20'000'000;
// A client that sends 8 MiB/s keeps its turn, so a link of 100 Mbit/s is fast enough.
constexpr uint64_t kCreditPerByteNs = 1'000'000'000 / (8 << 20);

}  // namespace

void MemoryBudget::report_to(Series gauge) {
  const std::lock_guard lock(mutex_);
  gauge_ = gauge;
}

void MemoryBudget::set(Share& share, uint64_t input_bytes, uint64_t output_bytes, uint64_t now_ns,
                       bool awaits_client) {
  const uint64_t input = input_bytes > kFreeBytes ? input_bytes : 0;
  const uint64_t output = output_bytes > kFreeBytes ? output_bytes : 0;
  awaits_client = awaits_client && output != 0;
  ReplyLedger::Entry& replies = share.replies_;
  if (input == share.input_ && output == replies.output && awaits_client == replies.awaits_client) {
    return;
  }
  const uint64_t before = share.input_ + replies.output;
  if (before == 0) {
    share.polled_ns_ = now_ns;
    share.clogged_ns_ = 0;
  }
  std::unique_lock lock(mutex_);
  if (input != 0 && share.input_ == 0) share.place_ = line_.insert(line_.end(), &share);
  if (input == 0 && share.input_ != 0) {
    line_.erase(share.place_);
    share.lag_ns_ = share.shortfall_ns_ = 0;
    share.has_lagged_ = false;
  }
  first_ = line_.empty() ? nullptr : line_.front();
  input_ += input - std::exchange(share.input_, input);
  KVHOST_INVARIANT(line_.empty() == (input_ == 0), "the budget's total does not match its shares");
  output_ += output - replies.output;
  ledger_.set_output(replies, output, awaits_client);
  gauge_.set(static_cast<double>(input_ + output_));
  resume_reads(lock);
  memory_->change(support::RequestMemory::Use::kConnections, before, input + output);
}

void MemoryBudget::update_clog() {
  const bool is_clogged = ledger_.is_full() && (input_ + output_ > limit_ || ledger_.has_waiters());
  if (is_clogged != is_clogged_) {
    is_clogged_ = is_clogged;
    if (is_clogged) ++clogs_;
  }
  has_excess_output_ = is_clogged && output_ > limit_;
  is_flooded_ = is_clogged && ledger_.unreserved_bytes() > 2 * limit_;
}

void MemoryBudget::resume_reads(std::unique_lock<std::mutex>& lock) {
  // A clog ends when replies drain, even if waiting reads take their place immediately.
  update_clog();
  const ReplyLedger::Waiters finished = ledger_.take_finished();
  if (!finished.empty()) update_clog();
  lock.unlock();
  for (const ReplyLedger::Waiter& waiter : finished) waiter.resume(waiter.outcome);
}

void MemoryBudget::note_reply(Share& share) {
  if (share.input_ == 0 || first_ != &share) return;
  const std::lock_guard lock(mutex_);
  // A connection can reply while it holds other requests. If each then gave up its turn, all would
  // fill their buffers.
  if (share.input_ > limit_ / 32 && is_overfull()) return;
  pass_turn(share);
}

void MemoryBudget::pass_turn(Share& share) {
  KVHOST_INVARIANT(share.input_ != 0, "a connection that is not in line passes the turn");
  line_.splice(line_.end(), line_, share.place_);
  first_ = line_.front();
  share.lag_ns_ = share.shortfall_ns_ = 0;
}

void MemoryBudget::track_lag(Share& share, const Stall& stall, uint64_t elapsed_ns,
                             uint64_t now_ns) {
  if (stall.received_bytes != 0) share.received_ns_ = now_ns;
  if (stall.is_held_back && share.input_ != 0 && first_ != &share) {
    contended_until_ns_ = now_ns + 2 * kPollNs;
  }
  if (!has_turn(share)) share.lag_ns_ = share.shortfall_ns_ = 0;
  if (!has_turn(share) || now_ns >= contended_until_ns_) return;
  if (stall.awaits_input) share.lag_ns_ += elapsed_ns;
  share.lag_ns_ -= std::min(share.lag_ns_, stall.received_bytes * kCreditPerByteNs);
  if (stall.awaits_input) share.shortfall_ns_ += elapsed_ns;
  share.shortfall_ns_ -=
      std::min(share.shortfall_ns_, stall.received_bytes * 1'000'000'000 / min_rate_);
  if (share.lag_ns_ < kTurnPatienceNs) return;
  share.has_lagged_ = true;
  // A client that has stopped sending stays first, so that it is closed and its memory is freed.
  if (!is_overfull() && now_ns - share.received_ns_ < kSenderPatienceNs) pass_turn(share);
}

bool MemoryBudget::may_read(const Share& share, uint64_t now_ns) {
  if (!memory_->is_exceeded()) return true;
  if (is_flooded_ || (is_clogged_ && share.replies_.output != 0) || is_far_ahead(share))
    return false;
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
  observe(share.not_sending_ns_, stall.sending_ns);
  observe(share.not_reading_ns_, stall.reading_ns);

  std::unique_lock lock(mutex_);
  if (std::exchange(share.clog_, clogs_) != clogs_ || !is_clogged_) share.clogged_ns_ = 0;
  share.clogged_ns_ += std::min(elapsed_ns, 2 * kPollNs);
  track_lag(share, stall, std::min(elapsed_ns, 2 * kPollNs), now_ns);
  const bool is_evicted = has_stalled(share);
  if (is_evicted) ledger_.note_eviction();
  if (is_evicted && share.shortfall_ns_ >= kShortPatienceNs) {
    // Slow senders tend to arrive together, and each would hold up the line for as long again.
    impatient_until_ns_ = now_ns + kSenderPatienceNs;
    line_.reverse();
    line_.sort([](const Share* a, const Share* b) { return !a->has_lagged_ && b->has_lagged_; });
    first_ = line_.front();
  }
  ledger_.expire(now_ns);
  resume_reads(lock);
  return is_evicted;
}

bool MemoryBudget::has_stalled(const Share& share) const {
  if (has_turn(share) && line_.size() > 1 &&
      std::max(share.not_sending_ns_, share.shortfall_ns_) >= kSenderPatienceNs) {
    return true;
  }
  if (share.shortfall_ns_ >= kShortPatienceNs && share.polled_ns_ < impatient_until_ns_ &&
      is_overfull()) {
    return true;
  }
  if (share.replies_.output == 0) return false;
  if (!is_clogged_) {
    return share.not_reading_ns_ >= kClogPatienceNs &&
           (is_far_ahead(share) || !share.replies_.waiters.empty());
  }
  return share.not_reading_ns_ >= kReaderPatienceNs ||
         (share.clogged_ns_ >= kClogPatienceNs && ledger_.is_largest(share.replies_));
}

}  // namespace kvhost::net
