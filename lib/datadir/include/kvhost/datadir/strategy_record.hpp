// Which replication strategy the data of a node was last written under, and whether it was put down
// in order: DATA_DIR/STRATEGY. It makes a change of strategy safe: batches that only the old one's
// log holds are not forgotten, and a journal of an earlier time is not taken for today's.
//
// Threads:   one.
// Errors:    CORRUPTION (the file is no such record), IO_ERROR, NO_SPACE.
// Format:    "kvhost-strategy 1\nraft open\n"; the second word is `open` while the node runs,
// `clean`
//            when everything that was applied is in the tables.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/file_system.hpp"

namespace kvhost::host {

inline constexpr const char* kNoStrategy = "none";

// This file marks a restored or recovered directory as the seed of a new cluster.
inline constexpr const char* kSeedFile = "SEED";
inline constexpr const char* kChangeFile = "CHANGE";    // see change_record.hpp
inline constexpr const char* kChangedFile = "CHANGED";  // see change_record.hpp
inline constexpr const char* kSectionFile = "SECTION";  // see saved_section.hpp

// Returns at most the first MiB.
Result<std::string> read_small_file(engine::FileSystem& files, const std::string& path);
// Replaces a file of the data directory atomically and durably.
Status replace_file(engine::FileSystem& files, const std::string& data_dir, std::string_view name,
                    const std::string& text);
// Deletes those files and directories that exist.
Status remove_paths(engine::FileSystem& files, const std::vector<std::string>& paths);

struct StrategyRecord {
  std::string strategy;
  bool is_clean = false;
};

// Nullopt when there is none: the data has never been replicated.
Result<std::optional<StrategyRecord>> read_strategy_record(engine::FileSystem& files,
                                                           const std::string& data_dir);
Status write_strategy_record(engine::FileSystem& files, const std::string& data_dir,
                             const StrategyRecord& record);

Status write_seed_marker(engine::FileSystem& files, const std::string& data_dir);
// The cluster's feature level in DATA_DIR/LEVEL. Without a readable file it is 1, and the node
// learns it again from its peers.
uint64_t read_feature_level(engine::FileSystem& files, const std::string& data_dir);
Status write_feature_level(engine::FileSystem& files, const std::string& data_dir, uint64_t level);

// The folders of the strategy's log that exist.
std::vector<std::string> log_folders(engine::FileSystem& files, const std::string& data_dir,
                                     const std::string& strategy);
// Those, and the records that describe its cluster, which may not exist.
std::vector<std::string> strategy_files(engine::FileSystem& files, const std::string& data_dir,
                                        const std::string& strategy);

// CONFIG_ERROR when the data was last written under another strategy and not put down in order.
Status check_strategy_change(const std::optional<StrategyRecord>& record,
                             const std::string& strategy);

// Makes the data the start of a new life under another strategy: the old position is forgotten,
// durably, and with it what an earlier life of `strategy` left. Requires an engine without a log of
// its own.
Status begin_strategy(engine::FileSystem& files, engine::Engine& engine,
                      const std::string& data_dir, const std::string& strategy);
// The journals, and the folder with the strategy's name: a strategy that keeps a log of its own has
// it there. Were it found later, old batches would be carried out again over newer data.
Status remove_strategy_files(engine::FileSystem& files, const std::string& data_dir,
                             const std::string& strategy);

}  // namespace kvhost::host
