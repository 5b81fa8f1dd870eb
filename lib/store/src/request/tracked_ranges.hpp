// Counts the keys of tracked spaces without reading their values, where that gives the same result.
//
// 1. A range is *mirrored* in a state if it has exactly the keys of its facts, and none expires.
//    Keys from before the tracking lack facts, and a repair can leave facts without keys.
// 2. Writes change a key together with its facts. One comparison of the two therefore holds for all
//    later states, until the tracking is interrupted or a new incarnation begins.
// 3. A state never changes, so the count of a range also gives that of the rest after a page.
//
// Threads:   any that may block.
// Lifetime:  it keeps no state of the engine alive, and remembers about 1 MiB at most.
// Errors:    those of the engine's iterators, and CANCELLED once the call has been given up.
#pragma once

#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

#include "kvhost/engine/engine.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {

struct TrackedRead {
  engine::Engine& engine;
  const engine::Snapshot& state;
  const PendingCall& call;
};

class TrackedRanges {
 public:
  // A compaction that may drop live keys breaks rules 2 and 3.
  explicit TrackedRanges(bool may_lose_keys) : may_lose_keys_(may_lose_keys) {}

  Result<engine::KeyEstimate> count(const TrackedRead& read, const engine::Range& range);
  Result<bool> is_mirrored(const TrackedRead& read, const engine::Range& range);

 private:
  struct Comparison {
    engine::Range range;
    uint64_t incarnation = 0;
    uint64_t version = 0;
    uint64_t tracked_until = 0;  // the tracking is known to have lasted from `version` until then
    bool is_equal = false;
  };
  struct Count {
    engine::Range range;
    uint64_t incarnation = 0;
    uint64_t version = 0;
    uint64_t time_ms = 0;  // of the state; 0 if the range is mirrored, so that nothing expires
    engine::KeyEstimate keys;
  };

  std::optional<bool> recall_comparison(const TrackedRead& read, const engine::Range& range);
  // The smallest count of the same state whose range extends `wanted` on at most one side.
  std::optional<Count> recall_count(const Count& wanted);
  template <typename Entry>
  void remember(std::list<Entry>& entries, Entry entry);

  const bool may_lose_keys_;
  std::mutex mutex_;
  // The most recently used come first.
  std::list<Comparison> comparisons_;
  std::list<Count> counts_;
};

}  // namespace kvhost::host
