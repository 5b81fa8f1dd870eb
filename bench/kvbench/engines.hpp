// Who takes part in a benchmark: a worker program, and what it is told beside the row.
//
// Threads:   any.
// Errors:    std::invalid_argument for a peer without a worker.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace kvbench {

struct Engine {
  std::string name;  // "kvhost", "rocksdb-release"
  std::filesystem::path worker;
  std::vector<std::string> environment;  // NAME=value
};

// kvhost, then the peers: those named, for {"all"} the usual ones that were built, for none the
// best RocksDB there is. Any program kvbench_worker_NAME in `programs` is the peer NAME.
std::vector<Engine> find_engines(const std::filesystem::path& programs,
                                 std::vector<std::string> peers);

}  // namespace kvbench
