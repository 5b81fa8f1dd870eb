// DATA_DIR/STRATEGY, for commands that work on a stopped node's data: whose log lies beside the
// tables, and whether the tables hold all that is in it. The host writes it.
//
// Threads:   any.
// Errors:    CORRUPTION (the file is no such record), IO_ERROR.
#pragma once

#include <optional>
#include <string>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::kvctl {

struct StrategyFile {
  std::string strategy;
  // The node is running, or was killed: its log may hold writes that are in no table.
  bool is_open = false;
};

// Nullopt when there is none: the engine's own log has everything, or this is a checkpoint.
Result<std::optional<StrategyFile>> read_strategy_file(engine::FileSystem& files,
                                                       const std::string& data_dir);

}  // namespace kvhost::kvctl
