// DATA_DIR/strategy.old: what a conversion would delete, kept until the new configuration has
// started. If that start fails, a stopped member can return to its cluster.
//
// The log alone would not allow that, because the new strategy resets the state's position and
// advances its time. So the folder also holds a copy of the state from before the conversion.
//
// Threads:   the control thread, while the node has no open engine, except for set_aside() and
//            discard(), which require the data directory's lock.
// Lifetime:  borrows the file system.
// Errors:    CONFIG_ERROR if a return would lose writes; those of the file system and the engine.
// Every call can be repeated after a crash. Format:    docs/formats/strategy-change.md
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/file_system.hpp"

namespace kvhost::host {

inline constexpr const char* kOldStrategyFolder = "strategy.old";

class OldStrategy {
 public:
  OldStrategy(engine::FileSystem& files, const std::string& data_dir)
      : files_(files), data_dir_(data_dir), folder_(data_dir + "/" + kOldStrategyFolder) {}

  // Saves the state, and sets the files of `strategy` aside. If the folder already has this state
  // from an earlier strategy, `strategy` has never served, and the folder stays as it is.
  Status keep(const std::string& strategy, const engine::Options& options,
              const engine::Environment& environment);
  // Moves those paths that exist into the folder, or deletes them if it has their names already.
  Status set_aside(const std::vector<std::string>& paths);
  // Reverts keep() if it was for `strategy`, and nothing has been written since. It also finishes
  // an interrupted return, whatever `strategy` is. Returns whether it has changed the directory.
  Result<bool> restore(const std::string& strategy, const engine::Options& options,
                       const engine::Environment& environment);
  Status discard();

 private:
  struct Record {
    std::string strategy;
    uint64_t version = 0;
    std::string state;     // the name that the copy gets in the data directory
    std::string replaces;  // the converted state, relative to the data directory
  };

  Result<std::optional<Record>> read_record() const;
  Result<uint64_t> read_version(engine::Options options, engine::Environment environment) const;
  Result<bool> is_unchanged(const Record& record, const engine::Options& options,
                            const engine::Environment& environment) const;
  Status move_back(const Record& record);

  engine::FileSystem& files_;
  const std::string data_dir_;
  const std::string folder_;
};

}  // namespace kvhost::host
