#include "history/history_reader.hpp"

#include <algorithm>

#include "history/history_page.hpp"

namespace kvhost::engine {

Result<HistoryReader> HistoryReader::open(FileSystem& files, const std::string& path) {
  KVHOST_TRY_ASSIGN(auto segment, SegmentReader::open(files, path, kHistorySegment));
  HistoryReader reader(std::move(segment));
  reader.position_.offset = kSegmentHeaderSize;
  KVHOST_TRY_ASSIGN(const std::string_view record, reader.next_record());
  const Result<HistoryHead> head = HistoryHead::decode(record);
  if (!head) return head.error().with_context(path);
  reader.head_ = *head;
  reader.position_.after = head->file.after;
  reader.position_.after_ms = head->file.after_ms;
  return reader;
}

Status HistoryReader::corruption(uint64_t offset, const std::string& problem) const {
  return Status(StatusCode::CORRUPTION,
                segment_->path() + " at offset " + std::to_string(offset) + ": " + problem)
      .with(KVH_DETAIL_PATH, segment_->path());
}

Result<std::string_view> HistoryReader::next_record() {
  KVHOST_TRY_ASSIGN(const SegmentEntry entry, segment_->read(position_.offset));
  if (!entry.good()) return corruption(entry.offset, entry.problem);
  position_.offset = entry.end();
  return entry.payload;
}

Result<std::string_view> HistoryReader::next_page() {
  const uint64_t offset = position_.offset;
  KVHOST_TRY_ASSIGN(const std::string_view page, next_record());
  if (!is_valid_page(page, std::max(position_.after, head_.file.start))) {
    return corruption(offset, "the record does not hold the batches that follow version " +
                                  std::to_string(position_.after));
  }
  HistoryFile read;
  extend_by_page(read, page);
  position_.after = read.last;
  position_.after_ms = read.last_ms;
  return page;
}

Status HistoryReader::check_matches(const HistoryFile& expected) const {
  HistoryFile found = head_.file;
  found.last = position_.after;
  found.last_ms = found.is_empty() ? expected.last_ms : position_.after_ms;
  if (found.name() == expected.name()) return {};
  return corruption(position_.offset,
                    "the file is truncated or misnamed; its content is that of " + found.name());
}

Result<HistoryHead> read_history_file(FileSystem& files, const std::string& path,
                                      const HistoryFile& expected,
                                      const std::function<Status(std::string_view)>& take) {
  KVHOST_TRY_ASSIGN(HistoryReader reader, HistoryReader::open(files, path));
  while (!reader.is_at_end()) {
    KVHOST_TRY_ASSIGN(std::string_view page, reader.next_page());
    while (!page.empty()) KVHOST_TRY(take(take_batch(page)));
  }
  KVHOST_TRY(reader.check_matches(expected));
  return reader.head();
}

}  // namespace kvhost::engine
