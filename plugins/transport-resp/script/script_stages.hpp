// The places where a script runs. A script's cost is unknown until it has run, so it starts in the
// cheapest stage, and starts again in the next one when it exceeds that stage's budget. Each stage
// has its own threads and its own turn for large scripts, so no script waits for one that belongs
// to a later stage.
//
// Threads:   any.
// Lifetime:  as ScriptThreads.
#pragma once

#include <atomic>
#include <cstdint>

#include "kvhost/assert.hpp"
#include "script/script_threads.hpp"
#include "server/key_queue.hpp"

namespace kvhost::resp {

enum class ScriptStage : uint8_t { kLoop, kBrief, kLong };

// The state that the LargeScriptTurns of one stage share.
struct LargeScriptQueue {
  KeyQueue turns;
  std::atomic<uint64_t> memory_waits_ns{0};  // the sum over all of its scripts
};

class ScriptStages {
 public:
  ScriptThreads& threads(ScriptStage stage, bool has_turn) {
    KVHOST_INVARIANT(stage != ScriptStage::kLoop, "a script on a loop asks for a thread");
    if (stage == ScriptStage::kBrief) return brief_threads_;
    return has_turn ? large_thread_ : long_threads_;
  }
  LargeScriptQueue& large_queue(ScriptStage stage) {
    KVHOST_INVARIANT(stage != ScriptStage::kLoop, "a large script runs on a loop");
    return stage == ScriptStage::kBrief ? brief_queue_ : long_queue_;
  }

 private:
  // A script that loops must take no CPU time from other clients.
  static constexpr int kLowPriority = 10;

  LargeScriptQueue brief_queue_;
  LargeScriptQueue long_queue_;
  ScriptThreads brief_threads_{4, 0};
  ScriptThreads long_threads_{4, kLowPriority};
  // The holder of the turn must not wait for a thread, because other scripts wait for the turn.
  ScriptThreads large_thread_{1, kLowPriority};
};

}  // namespace kvhost::resp
