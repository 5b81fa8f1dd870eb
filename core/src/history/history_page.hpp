// A page is a sequence of resolved batches, each after its length. The history uses pages in
// memory, and as the records of its files.
//
// Threads:   any.
// Lifetime:  the views borrow the page.
// Format:    docs/formats/history.md
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "format/log_batch.hpp"
#include "kvhost/engine/change_history.hpp"
#include "kvhost/engine/history_files.hpp"

namespace kvhost::engine {

// A page exceeds this size only if it holds a single batch.
inline constexpr std::size_t kHistoryPageBytes = 64 << 10;
inline constexpr std::size_t kHistoryLengthBytes = 4;

// Removes the first batch from a valid page that is not empty, and returns it.
inline std::string_view take_batch(std::string_view& page) {
  const std::string_view batch = page.substr(kHistoryLengthBytes, load_fixed32(page.data()));
  page.remove_prefix(kHistoryLengthBytes + batch.size());
  return batch;
}

// The time of a valid batch, in Unix milliseconds.
inline uint64_t time_of(std::string_view batch) { return LogBatchDecoder(batch).header().now_ms; }

// Whether `page` consists of whole, valid batches with rising versions above `after`.
bool is_valid_page(std::string_view page, uint64_t after);

// Advances `file` past the batches of a valid page.
void extend_by_page(HistoryFile& file, std::string_view page);

// Adds the changes of a valid page that follow `out.version` to `out`, and advances that version.
void decode_changes(std::string_view page, ChangeHistory::Page& out);

}  // namespace kvhost::engine
