// The log entry at which all members skip to the same version. Otherwise it is an empty entry.
//
// Threads:   any.
// Errors:    a malformed entry is not recognized, and is then refused like any malformed batch.
// Format:    docs/formats/batch.md
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "replica/seal.hpp"

namespace kvhost::host {

std::string skip_entry(uint64_t version);

// Like Seal::apply(), but it also knows skip entries. A sealed state refuses them like any write.
Seal::Results apply_with_skips(Seal& seal, engine::Engine& engine,
                               engine::ReplicationPosition first,
                               std::span<const engine::OrderedBatch> batches);

}  // namespace kvhost::host
