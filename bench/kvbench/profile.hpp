// The rows of a benchmark: which workload, on how much data, with how many threads.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data_set.hpp"

namespace kvbench {

struct Row {
  std::string name;      // "readrandom", "fillrandom-1k", "fillsync-8t"
  std::string workload;  // a worker's workload
  uint64_t keys = 2'000'000;
  uint64_t value_bytes = 100;
  DataKind data = DataKind::kSynthetic;
  uint32_t threads = 1;
  bool sync = false;
  bool lz4 = false;
  // The speed is that until the last operation, without the merges that the workload waits for.
  bool is_burst = false;
  uint64_t cache_mb = 512;
  uint64_t memtable_mb = 64;
  uint64_t operations = 0;  // 0 = the workload's own
  // Of the run, page cache included; 0 = none. A limited run begins with cold caches.
  uint64_t memory_limit_mb = 0;
};

// The default profile has realistic data and takes at most 15 minutes on two cores against one
// peer. The synthetic one has more workloads. With `is_full`, both have more data. Each word of
// `only` picks the row of that name from either profile, or else all rows of that workload. A word
// that picks none is a std::invalid_argument.
std::vector<Row> choose_rows(bool is_full, bool is_synthetic, const std::vector<std::string>& only);

}  // namespace kvbench
