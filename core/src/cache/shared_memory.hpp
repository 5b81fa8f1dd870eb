// Keeps an engine and the engines that it has replaced within one memory budget, while snapshots
// and iterators still read the old ones.
//
// Threads:   one, beside any other calls of the engines.
#pragma once

#include <cstdint>

namespace kvhost::engine {

class SharedMemory {
 public:
  // For a replaced engine: gives up most of its cache. Returns the bytes that it still holds.
  virtual uint64_t shrink() = 0;
  // For its successor: from now on, its cache leaves `bytes` of the budget to the others.
  virtual void cede(uint64_t bytes) = 0;

 protected:
  ~SharedMemory() = default;
};

}  // namespace kvhost::engine
