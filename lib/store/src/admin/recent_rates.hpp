// The node's rates and latencies of the last five minutes, for the section "rates".
//
// Threads:   any.
#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

#include "kvhost/engine/statistics.hpp"
#include "request/store_counters.hpp"

namespace kvhost::host {

// Counters and gauges at one moment.
struct RateSample {
  static RateSample take(uint64_t time_ns, const StoreCounters& counters,
                         const engine::Statistics& engine);

  uint64_t time_ns = 0;  // monotonic
  engine::DurationHistogram reads;
  engine::DurationHistogram writes;
  uint64_t failed = 0;
  uint64_t user_bytes = 0;
  uint64_t table_bytes = 0;
  uint64_t memtable_bytes = 0;
  uint64_t pending_compaction_bytes = 0;
};

class RecentRates {
 public:
  // Whether the newest sample is at least a second old.
  bool is_due(uint64_t now_ns) const;
  // The sample must be later than the previous one.
  void add(const RateSample& sample);
  // One array for each figure, with an element for each interval between two samples, oldest first.
  // A percentile is null if its interval had no request.
  boost::json::object to_json(uint64_t now_ns) const;

 private:
  mutable std::mutex mutex_;
  std::deque<RateSample> samples_;
};

}  // namespace kvhost::host
