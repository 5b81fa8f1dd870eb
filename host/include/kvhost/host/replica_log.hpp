// The replication log of a stopped node, read through its strategy's plugin, for kvctl.
//
// Threads:   one. The caller holds the data directory's lock, unless a function says otherwise.
// Errors:    NOT_SUPPORTED if the plugin is not installed or cannot read its log offline.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/engine/rewind_time.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

class ReplicaLog {
 public:
  // Empty unless `data_dir`, whose database is in `state`, belongs to a cluster member. Plugins are
  // searched as for a node with `config_file`.
  static Result<std::optional<ReplicaLog>> find(const std::string& data_dir,
                                                const std::string& state,
                                                std::optional<std::string> config_file);

  const std::string& strategy() const { return strategy_; }
  // The files and folders that belong to the log.
  const std::vector<std::string>& paths() const { return paths_; }
  // CORRUPTION if the file STRATEGY is missing or corrupt. restore_record() writes a new one.
  const Status& record_failure() const { return record_failure_; }
  Status restore_record(const std::string& data_dir) const;

  struct Replayed {
    // The index that the tables hold, and the last one that could be read after it.
    uint64_t stored_index = 0;
    uint64_t last_index = 0;
    // Why the rest of the log cannot be read.
    Status corruption;
  };
  // Reads the whole log and changes nothing.
  Result<Replayed> check() const;
  // Applies the readable entries to the database in `directory`, which it locks itself, and moves
  // its versions ahead. With `must_be_whole`, a corrupt log is an error.
  Result<Replayed> apply_to(const std::string& directory, bool must_be_whole) const;

 private:
  std::string data_dir_;
  std::string state_;
  std::optional<std::string> config_file_;
  std::string strategy_;
  std::vector<std::string> paths_;
  Status record_failure_;
};

// The strategy of a node that is running or was killed. Its log may hold writes that no table has.
Result<std::optional<std::string>> strategy_left_open(const std::string& data_dir);

// Makes `data_dir` the seed of a new cluster, and deletes the log of `old_strategy`, if there is
// one.
Status make_seed(const std::string& data_dir, const std::string& old_strategy = {});

// engine::rewind_log_time() for all key spaces of a node. It locks `state` itself.
Result<engine::RewindReport> rewind_store_time(const std::string& state);

}  // namespace kvhost::host
