// Walks the keys of a space in order, page by page.
//
// Threads:   the I/O thread; the store fills a page on a thread of its own in between.
// Lifetime:  a local variable of the coroutine that awaits its pages.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "session/flight.hpp"

namespace kvhost::resp {

class SpaceWalk {
 public:
  struct Row {
    std::string key;
    bool ends = false;
  };
  struct Range {
    uint32_t space = 0;
    std::string start;
    std::optional<std::string> end;
    bool is_reverse = false;
  };

  explicit SpaceWalk(Flight& flight) : flight_(flight) {}
  ~SpaceWalk();
  SpaceWalk(const SpaceWalk&) = delete;
  SpaceWalk& operator=(const SpaceWalk&) = delete;

  // Call it once, before the others. A `snapshot` of 0 reads the newest state.
  Status open(const Range& range, uint64_t snapshot = 0);
  // Reads the next page into rows(). An empty page is the end.
  Flight::Wait next(uint64_t max_rows);
  const std::vector<Row>& rows() const { return rows_; }
  // Estimates the number of keys in the whole space.
  Flight::Wait estimate(KeyspaceCount& count);

 private:
  static int32_t on_rows(void* ctx, const kvh_entry* entries, uint64_t count,
                         uint64_t stride) KVH_NOEXCEPT;

  Flight& flight_;
  uint64_t cursor_ = 0;
  uint32_t space_ = 0;
  std::vector<Row> rows_;
};

}  // namespace kvhost::resp
