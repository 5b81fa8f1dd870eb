// The write filters that are in force, as the store sees them. A reload replaces the whole chain.
//
// Threads:   any; a chain is immutable.
// Lifetime:  a filter must not be stopped while the store still has a reference to it.
#pragma once

#include <memory>
#include <vector>

#include "kvhost/abi/filter.h"
#include "kvhost/status.hpp"

namespace kvhost::host {

// One filter plugin, as abi/filter.h describes it.
class ChainedFilter {
 public:
  virtual ~ChainedFilter() = default;
  // A failure has the reason KVH_REASON_FILTERED, and its message names the filter.
  virtual Status check(const kvh_filtered_write& write) = 0;
  // Whether it also gets the requests that only delete.
  virtual bool sees_deletes() const { return false; }
};

using FilterChain = std::vector<std::shared_ptr<ChainedFilter>>;

}  // namespace kvhost::host
