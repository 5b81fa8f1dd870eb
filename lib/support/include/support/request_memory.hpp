// The one budget for the large buffers of requests, from the socket to the memtable.
//
// This class only keeps the accounts. The network service applies the back pressure: while the
// total exceeds the limit, it withholds large requests from the store
// (lib/net/src/memory_budget.hpp).
//
// Threads:   any, without locks.
// Lifetime:  shared, because a write can outlive the store and the connection that it came from.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::support {

class RequestMemory {
 public:
  enum class Use : uint8_t {
    kConnections,  // requests that are being received, and replies that are being sent
    kWrites,       // the copies that the engine or the strategy makes of this node's writes
    kReplication,  // other nodes' writes in the strategy's queues
  };
  // Buffers up to this size are not counted. The limits on connections and calls bound them.
  static constexpr uint64_t kFreeBytes = 64 << 10;

  // Counts bytes for as long as it lives.
  class Charge {
   public:
    Charge() = default;
    Charge(std::shared_ptr<RequestMemory> memory, Use use, uint64_t bytes)
        : memory_(std::move(memory)), use_(use), bytes_(bytes) {
      memory_->change(use_, 0, bytes_);
    }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;
    ~Charge() {
      if (memory_ != nullptr) memory_->change(use_, bytes_, 0);
    }

   private:
    const std::shared_ptr<RequestMemory> memory_;
    const Use use_ = Use::kWrites;
    const uint64_t bytes_ = 0;
  };

  // `on_growth` runs whenever another eighth of the limit has been charged, on the thread that
  // charged it. It must not throw.
  explicit RequestMemory(uint64_t limit_bytes, std::function<void()> on_growth = {})
      : limit_(limit_bytes), on_growth_(std::move(on_growth)) {}

  // Replaces one holder's charge of `before` bytes.
  void change(Use use, uint64_t before, uint64_t after) {
    const uint64_t was = used_[static_cast<std::size_t>(use)].fetch_add(after - before);
    KVHOST_INVARIANT(was >= before, "more request memory was released than was charged");
    if (after < before && use != Use::kConnections) ++drain_steps_;
    if (after <= before || !on_growth_) return;
    const uint64_t step = limit_ / 8 + 1;
    const uint64_t charged = charged_.fetch_add(after - before);
    if ((charged + after - before) / step != charged / step) on_growth_();
  }

  uint64_t limit() const { return limit_; }
  uint64_t used(Use use) const { return used_[static_cast<std::size_t>(use)].load(); }
  // The bytes that have left the connections and have not reached the memtable.
  uint64_t backlog() const { return used(Use::kWrites) + used(Use::kReplication); }
  bool is_exceeded() const { return used(Use::kConnections) + backlog() > limit_; }
  // Changes whenever the backlog shrinks.
  uint64_t drain_steps() const { return drain_steps_.load(); }

 private:
  const uint64_t limit_;
  const std::function<void()> on_growth_;
  std::array<std::atomic<uint64_t>, 3> used_{};
  std::atomic<uint64_t> charged_{0};
  std::atomic<uint64_t> drain_steps_{0};
};

}  // namespace kvhost::support
