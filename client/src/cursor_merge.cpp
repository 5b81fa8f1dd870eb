#include "cursor_merge.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvhost::client {

Status Cursor::Merge::add(Cursor cursor) {
  parts_.push_back({std::move(cursor), {}});
  return fill(1, 0);
}

Status Cursor::Merge::fill(uint32_t max_rows, uint32_t max_bytes) {
  for (Part& part : parts_) {
    if (!part.rows.empty()) continue;
    KVHOST_TRY_ASSIGN(std::vector<Entry> rows, part.cursor.next(max_rows, max_bytes));
    std::ranges::move(rows, std::back_inserter(part.rows));
  }
  std::erase_if(parts_, [](const Part& part) { return part.rows.empty(); });
  return {};
}

Result<std::vector<Entry>> Cursor::Merge::next(uint32_t max_rows, uint32_t max_bytes) {
  KVHOST_TRY(fill(max_rows, max_bytes));
  const auto precedes = [this](const Part& one, const Part& other) {
    return (one.rows.front().key < other.rows.front().key) != is_reverse_;
  };
  std::vector<Entry> rows;
  for (uint64_t bytes = 0; !parts_.empty();) {
    Part& first = *std::ranges::min_element(parts_, precedes);
    rows.push_back(std::move(first.rows.front()));
    first.rows.pop_front();
    bytes += rows.back().key.size() + rows.back().value.size();
    // The next row of a shard whose buffer is empty may precede all others.
    if (first.rows.empty() || rows.size() == max_rows || (max_bytes != 0 && bytes >= max_bytes)) {
      break;
    }
  }
  return rows;
}

}  // namespace kvhost::client
