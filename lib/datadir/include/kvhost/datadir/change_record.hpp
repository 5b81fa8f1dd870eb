// DATA_DIR/CHANGE, from which a node continues a change of its strategy after a restart.
//
// Threads:   one writer at a time.
// Lifetime:  values.
// Errors:    CORRUPTION, FORMAT_UNSUPPORTED, IO_ERROR, NO_SPACE.
// Format:    docs/formats/strategy-change.md
#pragma once

#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::host {

enum class ChangePhase : uint8_t {
  kConfirmed,  // the seal is durable, and the decision is not known
  kCommitted,  // the tables hold every acknowledged write, and the old log must not be used
  kConverted,  // the old log is gone, and the state is the new strategy's common base
};

struct ChangeRecord {
  uint64_t id = 0;  // also the incarnation of the new cluster
  ChangePhase phase = ChangePhase::kConfirmed;
  std::string strategy;  // the new one
  std::string leader;
  std::vector<std::string> members;  // sorted; a node that is not among them retires
  uint64_t seal_version = 0;         // 0 on a sole node, which needs no seal

  bool includes(const std::string& node) const;
};

Result<std::optional<ChangeRecord>> read_change_record(engine::FileSystem& files,
                                                       const std::string& data_dir);
Status write_change_record(engine::FileSystem& files, const std::string& data_dir,
                           const ChangeRecord& record);
Status remove_change_record(engine::FileSystem& files, const std::string& data_dir);

// Removes the record, and notes the time in DATA_DIR/CHANGED if the disk has space for that.
Status finish_change_record(engine::FileSystem& files, const std::string& data_dir, uint64_t id);
// The Unix time at which this node finished the change `id`, if it is known.
std::optional<uint64_t> change_finished_ms(engine::FileSystem& files, const std::string& data_dir,
                                           uint64_t id);

// Reads a JSON object whose member "format" is 1. Returns null if the file does not exist.
Result<boost::json::value> read_json_record(engine::FileSystem& files, const std::string& path);

}  // namespace kvhost::host
