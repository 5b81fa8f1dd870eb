#include "log/segment_reader.hpp"

#include <algorithm>

namespace kvhost::engine {
namespace {

constexpr uint64_t kWindow = uint64_t{1} << 20;

std::string expected_found(std::string_view what, uint64_t expected, uint64_t found) {
  return "expected " + std::string(what) + " " + std::to_string(expected) + ", found " +
         std::to_string(found);
}

}  // namespace

Result<std::unique_ptr<SegmentReader>> SegmentReader::open(FileSystem& files,
                                                           const std::string& path,
                                                           std::optional<uint64_t> number) {
  KVHOST_TRY_ASSIGN(auto file, files.open_for_reading(path));
  KVHOST_TRY_ASSIGN(const uint64_t size, file->size());
  std::unique_ptr<SegmentReader> reader(new SegmentReader(path, std::move(file), size));
  KVHOST_TRY_ASSIGN(const std::string_view block, reader->view(0, kSegmentHeaderSize));
  Result<SegmentHeader> header = decode_segment_header(block);
  if (!header) return header.error().with_context(path);
  if (number.has_value() && header->number != *number) {
    return Status(StatusCode::CORRUPTION,
                  path + ": segment header at offset 16: " +
                      expected_found("segment number", *number, header->number));
  }
  reader->header_ = *header;
  KVHOST_TRY_ASSIGN(reader->cipher_, cipher_of_file(header->key, path));
  return reader;
}

Result<std::string_view> SegmentReader::view(uint64_t offset, uint64_t length) {
  if (offset >= file_bytes_) return std::string_view();
  length = std::min(length, file_bytes_ - offset);
  const bool inside =
      offset >= window_offset_ && offset + length <= window_offset_ + window_.size();
  if (!inside) {
    // `length` was checked against the file, so a lying record cannot ask for more than exists.
    // The window starts small, because a segment may hold few records or none.
    const uint64_t least = std::min<uint64_t>(4 * window_.size(), kWindow);
    window_.resize(std::min(std::max(length, least), file_bytes_ - offset));
    window_offset_ = offset;
    Result<std::size_t> count = file_->read_at(offset, window_);
    if (count && *count == window_.size()) return std::string_view(window_).substr(0, length);
    // Half a window must not pass for the end of the log.
    const uint64_t wanted = window_.size();
    window_.clear();
    if (!count) return count.error();
    return Status(StatusCode::IO_ERROR, path_ + ": read at offset " + std::to_string(offset) +
                                            ": " + expected_found("bytes", wanted, *count));
  }
  const std::string_view window = window_;
  return window.substr(offset - window_offset_, length);
}

Result<SegmentEntry> SegmentReader::read(uint64_t offset) {
  SegmentEntry entry;
  entry.offset = offset;
  KVHOST_TRY_ASSIGN(const std::string_view raw, view(offset, kRecordHeaderSize));
  const auto record = decode_record_header(raw, {header_.number, offset}, header_.incarnation);
  if (!record) {
    const bool zeros = raw.find_first_not_of('\0') == std::string_view::npos;
    entry.reaches_end = raw.size() < kRecordHeaderSize;
    entry.problem =
        std::string("expected a record header, found ") + (raw.empty() ? "the end of the file"
                                                           : zeros     ? "zeros"
                                                                       : "other bytes");
    return entry;
  }
  entry.kind = record->kind;
  entry.bytes = record_size(record->length);
  entry.durable = record->durable;
  return read_body(std::move(entry), *record);
}

Result<SegmentEntry> SegmentReader::read_body(SegmentEntry entry, const RecordHeader& record) {
  entry.state = SegmentEntry::State::kTorn;
  const uint64_t room = file_bytes_ - entry.offset;
  if (entry.bytes > room) {
    entry.reaches_end = true;
    entry.problem = expected_found("a record of at most", room, entry.bytes) + " bytes";
    return entry;
  }
  const uint64_t length = kRecordHeaderSize + record.length;
  KVHOST_TRY_ASSIGN(const std::string_view whole, view(entry.offset, length));
  const uint64_t found =
      record_checksum(whole, {header_.number, entry.offset}, header_.incarnation);
  if (found != record.checksum) {
    entry.problem = expected_found("checksum", record.checksum, found);
    return entry;
  }
  std::string_view payload = whole.substr(kRecordHeaderSize);
  if (cipher_ != nullptr && record.kind == RecordKind::kPayload) {
    if (payload.size() < kCounterBytes) {
      entry.problem = expected_found("a payload of at least", kCounterBytes, payload.size());
      return entry;
    }
    decrypt_record(*cipher_, payload, decrypted_);
    payload = decrypted_;
  }
  entry.state = SegmentEntry::State::kGood;
  entry.payload = payload;
  return entry;
}

Result<std::optional<SegmentEntry>> SegmentReader::find_good(uint64_t offset) {
  while (offset + kRecordHeaderSize <= file_bytes_) {
    // A start after a crash tries each place behind the end of the log, a window at a time.
    KVHOST_TRY_ASSIGN(const std::string_view raw, view(offset, kRecordHeaderSize));
    const std::size_t skipped =
        find_header_candidate(std::string_view(window_).substr(offset - window_offset_));
    if (skipped == 0 && decode_record_header(raw, {header_.number, offset}, header_.incarnation)) {
      KVHOST_TRY_ASSIGN(SegmentEntry entry, read(offset));
      if (entry.good()) return std::optional<SegmentEntry>(std::move(entry));
    }
    offset += std::max<uint64_t>(skipped, kRecordAlignment);
  }
  return std::optional<SegmentEntry>();
}

}  // namespace kvhost::engine
