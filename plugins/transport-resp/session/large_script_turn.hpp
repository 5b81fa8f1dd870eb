// The right to run a script that needs much memory. The size of a result is unknown until the
// script has run, but a script has no effect before its write, so it can run again:
//
//   1. A flight whose script turns out to be large drops its values and its reply.
//   2. It waits for this turn, which one flight of a ScriptStage has at a time. It must not have
//      the turn of any key meanwhile, because the flight ahead of it may need that key.
//   3. It waits until the node has memory for replies, and then starts again.
//   4. It keeps the turn until the connection has the large reply, which then counts against the
//      node's budget.
//
// Threads:   as Flight.
// Lifetime:  it borrows the flight.
// Errors:    DEADLINE_EXCEEDED.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

#include "kvhost/assert.hpp"
#include "session/flight.hpp"

namespace kvhost::resp {

class LargeScriptTurn {
 public:
  // A reply of this size needs no turn, and neither does input that waits for a script thread.
  static constexpr uint64_t kFreeBytes = uint64_t{256} << 10;

  explicit LargeScriptTurn(Flight& flight) : flight_(flight) {}
  ~LargeScriptTurn() {
    detail::swallowed([this] { release(); });
  }
  LargeScriptTurn(const LargeScriptTurn&) = delete;
  LargeScriptTurn& operator=(const LargeScriptTurn&) = delete;

  bool is_held() const { return queue_ != nullptr; }

  // The flight's commands have `request_bytes`, which count against the budget while it waits.
  // They also count during a brief run, after which the flight may wait again. Otherwise the
  // connection would lose its place in the budget's line, and each run would admit another request.
  kvhost::Task acquire(ScriptStage stage, uint64_t request_bytes, uint64_t timeout_ns) {
    KVHOST_INVARIANT(!is_held(), "a large script would wait for its own turn");
    Session& session = flight_.session();
    LargeScriptQueue& queue = session.server().script_stages.large_queue(stage);
    std::atomic<uint64_t>& all_waits_ns = queue.memory_waits_ns;
    const uint64_t earlier_waits_ns = all_waits_ns;
    const uint64_t queued_ns = steady_ns();
    const bool is_free = queue.turns.acquire(kQueueKey, flight_, session.loop().mailbox);
    session.set_waiting_input(request_bytes);
    is_counted_ = true;
    co_await flight_.wait_if(!is_free);
    queue_ = &queue;
    // The time behind other scripts counts only as far as they have waited for memory.
    const uint64_t held_ns = steady_ns();
    const uint64_t waited_ns = std::min(all_waits_ns - earlier_waits_ns, held_ns - queued_ns);
    const uint64_t deadline_ns = held_ns - waited_ns + timeout_ns;
    if (held_ns < deadline_ns) {
      co_await flight_.wait_if(session.wait_for_memory(flight_, deadline_ns));
    }
    if (stage == ScriptStage::kLong) stop_counting();
    const uint64_t now_ns = steady_ns();
    all_waits_ns += now_ns - held_ns;
    if (now_ns < deadline_ns) co_return {};
    co_return Status(StatusCode::DEADLINE_EXCEEDED,
                     "the script wrote nothing, because its deadline passed while it waited for "
                     "memory held by other large scripts or by unread replies");
  }
  // Gives up the turn of this stage, for a script that continues in the next one.
  void leave_stage() {
    if (is_held()) std::exchange(queue_, nullptr)->turns.release(kQueueKey);
  }
  void release() {
    stop_counting();
    leave_stage();
  }

 private:
  static constexpr uint64_t kQueueKey = 0;

  void stop_counting() noexcept {
    if (std::exchange(is_counted_, false)) flight_.session().set_waiting_input(0);
  }

  Flight& flight_;
  bool is_counted_ = false;
  LargeScriptQueue* queue_ = nullptr;  // whose turn it holds
};

}  // namespace kvhost::resp
