// Finds out which encryption keys the files of a running node have.
//
// Threads:   any. Both functions read the disk.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "diagnosis/encryption_summary.hpp"
#include "kvhost/engine/engine.hpp"
#include "replica/member_keys.hpp"

namespace kvhost::host {

struct KeyCensus {
  KeyIds needed;
  std::vector<support::KeyBytes> usage;
};

// The index of the last entry in a strategy's log that has another key than the write key, or 0.
uint64_t last_old_entry(const engine::EncryptionState& state);

// The strategy has confirmed `erased_through`. Without a strategy's log, it is UINT64_MAX.
Result<KeyCensus> take_census(engine::Engine& database, uint64_t erased_through);

// The directories that a node has set aside, and its checkpoints with another key than `write_key`.
std::vector<support::KeptDirectory> find_kept_directories(const std::string& data_dir,
                                                          const std::string& backup_dir,
                                                          engine::KeyId write_key);

}  // namespace kvhost::host
