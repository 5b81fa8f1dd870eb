// Reads the pages of one history file.
//
// Threads:   one.
// Lifetime:  borrows nothing after open(). A page is valid until the next call.
// Errors:    CORRUPTION, FORMAT_UNSUPPORTED and ENCRYPTION_KEY_MISSING name the file; IO_ERROR.
// Format:    docs/formats/history.md
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "history/history_head.hpp"
#include "log/segment_reader.hpp"

namespace kvhost::engine {

// A place between two pages of a file.
struct HistoryMark {
  uint64_t offset = 0;
  // The version and time of the last write before it.
  uint64_t after = 0;
  uint64_t after_ms = 0;
};

class HistoryReader {
 public:
  static Result<HistoryReader> open(FileSystem& files, const std::string& path);

  const HistoryHead& head() const { return head_; }
  KeyId key() const { return segment_->header().key; }
  const HistoryMark& position() const { return position_; }
  void seek(const HistoryMark& mark) { position_ = mark; }
  // Whether it has read all that the file held when it was opened.
  bool is_at_end() const { return position_.offset == segment_->file_bytes(); }
  // Returns the next page, which is valid (history_page.hpp). At the end, it fails.
  Result<std::string_view> next_page();
  // Requires is_at_end(). Checks that the file's head and last batch are those of `expected`.
  Status check_matches(const HistoryFile& expected) const;

 private:
  explicit HistoryReader(std::unique_ptr<SegmentReader> segment) : segment_(std::move(segment)) {}
  Result<std::string_view> next_record();
  Status corruption(uint64_t offset, const std::string& problem) const;

  std::unique_ptr<SegmentReader> segment_;
  HistoryHead head_;
  HistoryMark position_;
};

// Passes every resolved batch (format/log_batch.hpp) of a closed file to `take`, and checks that
// the file is what its name, `expected`, says. An error of `take` ends the reading.
Result<HistoryHead> read_history_file(FileSystem& files, const std::string& path,
                                      const HistoryFile& expected,
                                      const std::function<Status(std::string_view)>& take);

}  // namespace kvhost::engine
