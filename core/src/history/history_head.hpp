// The first record of a history file, which says what the file continues.
//
// Threads:   a value.
// Errors:    decode(): CORRUPTION or FORMAT_UNSUPPORTED, without the file's path.
// Format:    docs/formats/history.md
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kvhost/engine/history_files.hpp"
#include "kvhost/result.hpp"

namespace kvhost::engine {

// Each history file is a log of its own, with one segment.
inline constexpr uint64_t kHistorySegment = 1;

struct HistoryHead {
  uint64_t database_id = 0;
  HistoryFile file;  // as it was before its first batch

  std::string encode() const;
  static Result<HistoryHead> decode(std::string_view bytes);
};

// A file without batches, whose versions follow `start`. The last write before it has the version
// `after` and the time `after_ms`.
inline HistoryFile empty_history_file(uint64_t incarnation, uint64_t after, uint64_t start,
                                      uint64_t after_ms) {
  return {incarnation, after, start, after, after_ms, after_ms, 0};
}

// The empty file that continues `file`.
inline HistoryFile successor_of(const HistoryFile& file) {
  return empty_history_file(file.incarnation, file.last, file.end(),
                            file.is_empty() ? file.after_ms : file.last_ms);
}

}  // namespace kvhost::engine
