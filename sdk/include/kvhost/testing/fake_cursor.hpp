// An open cursor of a FakeStore, with a copy of the rows of its range.
//
// Threads:   the store's mutex guards it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "kvhost/testing/model_data.hpp"

namespace kvhost::testing {

struct FakeCursor {
  // The page ends with the row that reaches `max_bytes`.
  std::vector<FakeRow> take_page(uint64_t max_rows, uint64_t max_bytes) {
    std::vector<FakeRow> page;
    uint64_t bytes = 0;
    while (next < rows.size() && page.size() < max_rows && (page.empty() || bytes < max_bytes)) {
      page.push_back(rows[next++]);
      bytes += page.back().key.size() + page.back().record.value.size();
    }
    return page;
  }

  uint64_t session = 0;
  std::vector<FakeRow> rows;
  std::size_t next = 0;
  bool keys_only = false;
  uint64_t version = 0;
};

}  // namespace kvhost::testing
