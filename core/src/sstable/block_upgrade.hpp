// Makes a data block of any version searchable by DataBlock, so that there is one search path.
//
// Threads:   any.
// Errors:    the text says what is wrong with the block's structure.
#pragma once

#include <string>

#include "sstable/block_envelope.hpp"

namespace kvhost::engine {

// Checks the payload, and replaces one of version 1 by a converted copy, which `block` then owns.
// Returns an empty text on success.
std::string check_and_upgrade(OpenedBlock& block);

}  // namespace kvhost::engine
