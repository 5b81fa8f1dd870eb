// Counts the replies of all connections, and decides which read may add one. A read may if:
//
//   1. its connection stays within kFreeBytes;
//   2. all replies fit the limit, and no other read waits;
//   3. the replies take less than half of the limit, so that a reply of any size can be sent. The
//      output of the connection with the most bytes counts only against that connection;
//   4. its connection stays modest, and fits the *spare* half of the limit kept for those; or
//   5. its connection has the most bytes, but nothing to send. A protocol with ordered replies may
//      be holding them for this read.
//
// Other reads wait without their values, and their connections take turns.
//
// Threads:   one at a time.
// Lifetime:  close an entry before it is destroyed.
// Errors:    only wait() allocates, and it has no effect if it throws.
#pragma once

#include <boost/intrusive/list.hpp>
#include <boost/intrusive/set.hpp>
#include <cstdint>
#include <list>

#include "support/reply_account.hpp"

namespace kvhost::net {

class ReplyLedger {
 public:
  using Outcome = support::ReplyAccount::Outcome;
  struct Waiter {
    uint64_t bytes = 0;
    uint64_t deadline_ns = 0;
    support::ReplyAccount::Resume resume;
    Outcome outcome = Outcome::kReserved;
  };
  using Waiters = std::list<Waiter>;

  // One connection. Only the ledger changes it.
  struct Entry : boost::intrusive::set_base_hook<>, boost::intrusive::list_base_hook<> {
    bool operator<(const Entry& other) const { return counted < other.counted; }

    uint64_t output = 0;
    uint64_t reserved = 0;
    uint64_t counted = 0;
    uint64_t unreserved = 0;  // `counted`, unless the connection's replies come from reservations
    uint64_t spare = 0;       // `counted`, if its last read needed rule 4
    bool uses_spare = false;
    bool has_reserved = false;
    bool awaits_client = false;
    bool is_closed = false;
    Waiters waiters;
  };

  explicit ReplyLedger(uint64_t limit) : limit_(limit) {}

  void set_output(Entry& entry, uint64_t bytes, bool awaits_client);
  bool try_reserve(Entry& entry, uint64_t bytes);
  void release(Entry& entry, uint64_t bytes);
  void wait(Entry& entry, Waiter waiter);
  // Ends the entry's reservations and waits. Its output still counts.
  void close(Entry& entry);
  void expire(uint64_t now_ns);
  // Clients that do not read tend to arrive together, so the next turn goes to the last in line.
  void note_eviction() { prefers_newest_ = true; }
  // Reserves for the waiters that fit now. The caller must resume all that it returns.
  Waiters take_finished();

  bool has_waiters() const { return waiting_ != 0; }
  bool is_full() const { return total_ - largest() >= limit_ / 2; }
  bool is_largest(const Entry& entry) const { return entry.counted == largest(); }
  // Replies that no read has reserved, such as events and the results of scripts.
  uint64_t unreserved_bytes() const { return unreserved_; }

 private:
  uint64_t largest() const { return by_size_.empty() ? 0 : by_size_.rbegin()->counted; }
  bool is_modest(uint64_t bytes) const;
  bool fits(const Entry& entry, uint64_t bytes) const;
  void reserve(Entry& entry, uint64_t bytes);
  void recount(Entry& entry);
  Entry* next_in_line();
  void finish_first(Entry& entry, Outcome outcome);

  const uint64_t limit_;
  uint64_t total_ = 0;
  uint64_t spare_ = 0;
  uint64_t unreserved_ = 0;
  uint64_t waiting_ = 0;
  bool prefers_newest_ = false;
  boost::intrusive::multiset<Entry> by_size_;  // the entries whose `counted` is not 0
  boost::intrusive::list<Entry> line_;         // the entries that have waiters
  Waiters finished_;
};

}  // namespace kvhost::net
