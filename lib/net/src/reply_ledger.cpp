#include "reply_ledger.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "support/request_memory.hpp"

namespace kvhost::net {
namespace {

constexpr uint64_t kFreeReplyBytes = support::RequestMemory::kFreeBytes;
// Waiting reads must leave most of the store's pending calls to other clients.
constexpr uint64_t kMostWaiters = 4096;
constexpr std::size_t kGuaranteedWaiters = 16;

}  // namespace

bool ReplyLedger::is_modest(uint64_t bytes) const { return bytes <= limit_ / 16 + kFreeReplyBytes; }

bool ReplyLedger::fits(const Entry& entry, uint64_t bytes) const {
  const uint64_t own = entry.output + entry.reserved + bytes;
  if (own <= kFreeReplyBytes || (!has_waiters() && total_ + bytes <= limit_)) return true;
  if (is_modest(own) && spare_ + bytes <= limit_ / 2) return true;
  // A reply exists in several copies while it is built, so a reservation is never exempt.
  if (!is_largest(entry)) return total_ - by_size_.rbegin()->output < limit_ / 2;
  return total_ < limit_ / 2 || (entry.reserved == 0 && !entry.awaits_client);
}

void ReplyLedger::recount(Entry& entry) {
  if (entry.counted != 0) by_size_.erase(by_size_.iterator_to(entry));
  total_ -= entry.counted;
  spare_ -= entry.spare;
  unreserved_ -= entry.unreserved;

  // A reply is still reserved in the turn that queues it, so the sum would count it twice.
  const uint64_t bytes = std::max(entry.output, entry.reserved);
  entry.counted = bytes > kFreeReplyBytes ? bytes : 0;
  entry.has_reserved = entry.reserved != 0 || (entry.has_reserved && bytes != 0);
  entry.unreserved = entry.has_reserved ? 0 : entry.counted;
  entry.spare = entry.has_reserved && entry.uses_spare ? entry.counted : 0;

  if (entry.counted != 0) by_size_.insert(entry);
  total_ += entry.counted;
  spare_ += entry.spare;
  unreserved_ += entry.unreserved;
  KVHOST_INVARIANT(by_size_.empty() == (total_ == 0) && std::max(spare_, unreserved_) <= total_,
                   "the ledger's totals do not match its entries");
}

void ReplyLedger::set_output(Entry& entry, uint64_t bytes, bool awaits_client) {
  entry.output = bytes;
  entry.awaits_client = awaits_client;
  recount(entry);
}

void ReplyLedger::reserve(Entry& entry, uint64_t bytes) {
  entry.reserved += bytes;
  entry.uses_spare = is_full() && is_modest(entry.output + entry.reserved);
  recount(entry);
}

bool ReplyLedger::try_reserve(Entry& entry, uint64_t bytes) {
  // The transport drops the reply, but the client's last write may depend on this read.
  if (entry.is_closed) return true;
  if (!fits(entry, bytes)) return false;
  reserve(entry, bytes);
  return true;
}

void ReplyLedger::release(Entry& entry, uint64_t bytes) {
  if (entry.is_closed) return;
  KVHOST_INVARIANT(bytes <= entry.reserved, "more reply memory was released than was reserved");
  entry.reserved -= bytes;
  recount(entry);
}

void ReplyLedger::wait(Entry& entry, Waiter waiter) {
  if (entry.is_closed || (waiting_ >= kMostWaiters && entry.waiters.size() >= kGuaranteedWaiters)) {
    waiter.outcome = entry.is_closed ? Outcome::kClosed : Outcome::kTooManyWaiting;
    return finished_.push_back(std::move(waiter));
  }
  entry.waiters.push_back(std::move(waiter));
  ++waiting_;
  if (entry.waiters.size() == 1) line_.push_back(entry);
}

void ReplyLedger::finish_first(Entry& entry, Outcome outcome) {
  entry.waiters.front().outcome = outcome;
  finished_.splice(finished_.end(), entry.waiters, entry.waiters.begin());
  --waiting_;
  if (entry.waiters.empty()) line_.erase(line_.iterator_to(entry));
  KVHOST_INVARIANT(line_.empty() == (waiting_ == 0), "the line does not match its waiters");
}

void ReplyLedger::close(Entry& entry) {
  while (!entry.waiters.empty()) finish_first(entry, Outcome::kClosed);
  release(entry, entry.reserved);
  entry.is_closed = true;
}

// The store answers each read at its deadline, so it does no harm that a waiter can stay longer.
void ReplyLedger::expire(uint64_t now_ns) {
  for (auto next = line_.begin(); next != line_.end();) {
    Entry& entry = *next++;
    while (!entry.waiters.empty() && entry.waiters.front().deadline_ns <= now_ns) {
      finish_first(entry, Outcome::kTimedOut);
    }
  }
}

ReplyLedger::Entry* ReplyLedger::next_in_line() {
  const auto is_ready = [this](const Entry& entry) {
    return fits(entry, entry.waiters.front().bytes);
  };
  if (prefers_newest_ && !line_.empty() && is_ready(line_.back())) {
    prefers_newest_ = false;
    return &line_.back();
  }
  const auto found = std::find_if(line_.begin(), line_.end(), is_ready);
  return found == line_.end() ? nullptr : &*found;
}

ReplyLedger::Waiters ReplyLedger::take_finished() {
  while (Entry* const entry = next_in_line()) {
    reserve(*entry, entry->waiters.front().bytes);
    line_.splice(line_.end(), line_, line_.iterator_to(*entry));
    finish_first(*entry, Outcome::kReserved);
  }
  return std::exchange(finished_, {});
}

}  // namespace kvhost::net
