// Memory for kBatchRecords records, taken at its first use and never cleared: to clear it would
// cost a short scan as much as its records do.
//
// Threads:   one.
// Lifetime:  owns the memory; the caller constructs a record before it reads it.
// Errors:    std::bad_alloc.
#pragma once

#include <memory>
#include <type_traits>

#include "format/record_iterator.hpp"

namespace kvhost::engine {

class BatchRoom {
 public:
  Record* data() {
    if (records_ == nullptr) records_.reset(std::allocator<Record>().allocate(kBatchRecords));
    return records_.get();
  }

 private:
  static_assert(std::is_trivially_destructible_v<Record>);
  struct Release {
    void operator()(Record* records) const {
      std::allocator<Record>().deallocate(records, kBatchRecords);
    }
  };

  std::unique_ptr<Record, Release> records_;
};

}  // namespace kvhost::engine
