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

}  // namespace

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
