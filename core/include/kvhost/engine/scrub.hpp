// A check of every table while the engine serves: what Engine::scrub() is asked and answers.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <vector>

#include "kvhost/engine/verify.hpp"

namespace kvhost::engine {

struct ScrubOptions {
  // Reads no more than this; 0 = as fast as the disk gives.
  uint64_t bytes_per_second = uint64_t{32} << 20;
  // The name of one table's file. Only that table is read, at full speed and beside any other scrub,
  // and its fault is the error of the call. A table that the database lacks has none.
  std::string only_table = {};
};

struct ScrubReport {
  uint64_t tables = 0;
  uint64_t bytes = 0;
  std::vector<Damage> damage;
};

}  // namespace kvhost::engine
