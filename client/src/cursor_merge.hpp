// Merges the cursors of several shards into one order.
//
// Threads:   one.
// Errors:    those of the cursors. After an error, next() can be called again and loses no row.
#pragma once

#include <deque>
#include <vector>

#include "kvhost/client/client.hpp"

namespace kvhost::client {

class Cursor::Merge {
 public:
  explicit Merge(bool is_reverse) : is_reverse_(is_reverse) {}

  // Reads the cursor's first row, which fixes the state that the cursor shows.
  Status add(Cursor cursor);
  void clear() { parts_.clear(); }
  Result<std::vector<Entry>> next(uint32_t max_rows, uint32_t max_bytes);

 private:
  struct Part {
    Cursor cursor;
    std::deque<Entry> rows;
  };

  // Fills the empty buffers, and drops the cursors that have ended.
  Status fill(uint32_t max_rows, uint32_t max_bytes);

  const bool is_reverse_;
  std::deque<Part> parts_;
};

}  // namespace kvhost::client
