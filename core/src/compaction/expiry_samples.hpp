// Estimates how many bytes of each table have expired. The MANIFEST has only a table's earliest and
// latest expiry, and one far longer TTL would hide that the rest has expired. So when a table's
// first record expires, the table is sampled once.
//
// Threads:   one.
// Lifetime:  borrows the TableCache.
// Errors:    a table that cannot be read gets no estimate. Its merge will report the fault.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "version/table_cache.hpp"
#include "version/version.hpp"

namespace kvhost::engine {

class ExpirySamples {
 public:
  explicit ExpirySamples(TableCache& tables) : tables_(tables) {}

  struct Estimates {
    // By table number. A table is absent if its figures in the MANIFEST have to serve.
    std::unordered_map<uint64_t, uint64_t> expired_bytes;
    // A call samples only a few tables, so that it does not hold up other compactions. The rest
    // count as unexpired until a later call.
    bool is_complete = true;
  };
  Estimates estimate(const Version& version, uint64_t now_ms);

 private:
  // Element i is the time by which (i + 1) / kSteps of the table's bytes have expired. It ends
  // where the records without an expiry begin.
  using Schedule = std::vector<uint64_t>;
  static constexpr uint64_t kSteps = 32;

  Result<Schedule> sample(const TableFile& file);

  TableCache& tables_;
  std::unordered_map<uint64_t, Result<Schedule>> schedules_;
};

}  // namespace kvhost::engine
