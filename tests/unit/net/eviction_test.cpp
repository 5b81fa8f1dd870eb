// How long the memory budget waits for a stalled client, in simulated time.
#include <array>
#include <catch2/catch.hpp>
#include <cstdint>
#include <memory>

#include "memory_budget.hpp"

namespace {

using kvhost::net::MemoryBudget;

// Two connections that each buffer twice the budget. The first one is polled.
class Overdrawn {
 public:
  enum Client { kStalledReader, kStalledSender, kSlowReader };

  explicit Overdrawn(Client client) : client_(client) {
    const uint64_t input = client == kStalledSender ? 2 * kLimit : 0;
    for (auto& share : shares_) budget_.set(share, input, 2 * kLimit - input, now_ns_);
  }
  bool is_closed_after(uint64_t milliseconds) {
    now_ns_ += milliseconds * 1'000'000;
    MemoryBudget::Stall stall;
    if (client_ == kStalledSender) stall.sending_ns = now_ns_ - progress_ns_;
    if (client_ == kStalledReader) stall.reading_ns = now_ns_ - progress_ns_;
    return budget_.must_close(shares_[0], stall, now_ns_);
  }
  int polls_until_closed(uint64_t interval_ms) {
    int polls = 1;
    while (!is_closed_after(interval_ms) && polls < 1000) ++polls;
    return polls;
  }
  void make_progress() { progress_ns_ = now_ns_; }

 private:
  static constexpr uint64_t kLimit = 1 << 20;
  Client client_;
  uint64_t now_ns_ = 1'000'000'000;
  uint64_t progress_ns_ = now_ns_;
  std::array<MemoryBudget::Share, 2> shares_;
  MemoryBudget budget_{std::make_shared<kvhost::support::RequestMemory>(kLimit)};
};

// The first of two senders holds twice the budget. Returns how many polls it survives, up to 1000.
int polls_survived(MemoryBudget::Stall first, bool is_other_waiting, uint64_t min_rate = 8 << 20) {
  std::array<MemoryBudget::Share, 2> shares;
  MemoryBudget budget(std::make_shared<kvhost::support::RequestMemory>(1 << 20), min_rate);
  uint64_t now_ns = 1'000'000'000;
  for (auto& share : shares) budget.set(share, 2 << 20, 0, now_ns);
  int polls = 0;
  for (; polls < 1000; ++polls) {
    now_ns += MemoryBudget::kPollNs;
    REQUIRE_FALSE(budget.must_close(shares[1], {.is_held_back = is_other_waiting}, now_ns));
    REQUIRE_FALSE(budget.may_read(shares[1], now_ns));
    if (budget.must_close(shares[0], first, now_ns)) break;
  }
  return polls;
}

}  // namespace

TEST_CASE("net budget: a steady sender is closed only if it is slow and delays another") {
  CHECK(polls_survived({.received_bytes = 100, .awaits_input = true}, true) == 50);
  CHECK(polls_survived({.received_bytes = 100, .awaits_input = true}, false) == 1000);
  CHECK(polls_survived({.received_bytes = 1 << 20, .awaits_input = true}, true) == 1000);
  // Here the node is too busy to read what has arrived.
  CHECK(polls_survived({.received_bytes = 100, .awaits_input = false}, true) == 1000);
}

TEST_CASE("net budget: by default a slow link finishes its request, and a trickle does not") {
  constexpr uint64_t kRate = kvhost::net::kDefaultMinSendRate;
  CHECK(polls_survived({.received_bytes = 100'000, .awaits_input = true}, true, kRate) == 1000);
  CHECK(polls_survived({.received_bytes = 500, .awaits_input = true}, true, kRate) == 1000);
  CHECK(polls_survived({.received_bytes = 16, .awaits_input = true}, true, kRate) < 60);
}

TEST_CASE("net budget: many slow senders do not hold up the line for five seconds each") {
  std::array<MemoryBudget::Share, 11> shares;
  MemoryBudget budget(std::make_shared<kvhost::support::RequestMemory>(1 << 20));
  uint64_t now_ns = 1'000'000'000;
  for (auto& share : shares) budget.set(share, 2 << 20, 0, now_ns);
  int closed = 0;
  for (int poll = 0; poll < 100; ++poll) {
    now_ns += MemoryBudget::kPollNs;
    for (auto& share : shares) {
      const bool is_read = budget.may_read(share, now_ns);
      const MemoryBudget::Stall stall{
          .received_bytes = 1, .awaits_input = is_read, .is_held_back = !is_read};
      if (!share.is_large() || !budget.must_close(share, stall, now_ns)) continue;
      budget.set(share, 0, 0, now_ns);
      ++closed;
    }
  }
  CHECK(closed == 10);
}

TEST_CASE("net budget: a stalled reader has one second, and other slow clients have five") {
  CHECK(Overdrawn(Overdrawn::kStalledReader).polls_until_closed(100) == 10);
  CHECK(Overdrawn(Overdrawn::kStalledSender).polls_until_closed(100) == 50);
  CHECK(Overdrawn(Overdrawn::kSlowReader).polls_until_closed(100) == 50);
}

TEST_CASE("net budget: a pause of the node does not count against a client") {
  Overdrawn node(
      GENERATE(Overdrawn::kStalledReader, Overdrawn::kStalledSender, Overdrawn::kSlowReader));
  CHECK_FALSE(node.is_closed_after(60'000));
  // A node that is always late must still free its memory.
  CHECK(node.polls_until_closed(1000) < 25);
}

TEST_CASE("net budget: progress just before a pause of the node ends a stall") {
  Overdrawn node(Overdrawn::kStalledReader);
  for (int i = 0; i < 9; ++i) REQUIRE_FALSE(node.is_closed_after(100));
  node.make_progress();
  CHECK_FALSE(node.is_closed_after(2000));
}
