#include "history/history_writer.hpp"

#include "base/random.hpp"
#include "history/history_page.hpp"
#include "log/log_format.hpp"

namespace kvhost::engine {

Result<HistoryWriter> HistoryWriter::create(FileSystem& files, const std::string& path,
                                            const HistoryHead& head, KeyId key) {
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(path));
  if (is_there) KVHOST_TRY(files.remove(path));
  KVHOST_TRY_ASSIGN(auto file, files.create(path));
  SegmentHeader header;
  header.number = kHistorySegment;
  header.incarnation = random_seed();
  header.key = key;
  KVHOST_TRY(file->append(encode_segment_header(header)));
  HistoryWriter writer(std::move(file), header.incarnation, key);
  writer.bytes_ = kSegmentHeaderSize;
  KVHOST_TRY(writer.add(head.encode()));
  return writer;
}

Status HistoryWriter::add(std::string_view page) {
  std::string frame;
  const LogPosition at{kHistorySegment, bytes_};
  const uint64_t record_bytes = record_size(page.size() + (cipher_ != nullptr ? kCounterBytes : 0));
  if (cipher_ != nullptr) {
    frame.reserve(record_bytes + kCounterBytes);
    append_encrypted_record(frame, encryptor_, *cipher_, page, at, seed_, {});
  } else if (page.size() <= kHistoryPageBytes) {
    append_record(frame, RecordKind::kPayload, page, at, seed_, {});
  } else {
    // A large batch is not worth copying.
    append_record_header(frame, RecordKind::kPayload, page, at, seed_, {});
    KVHOST_TRY(file_->append(frame));
    KVHOST_TRY(file_->append(page));
    frame.assign(record_bytes - kRecordHeaderSize - page.size(), '\0');
  }
  KVHOST_TRY(file_->append(frame));
  bytes_ += record_bytes;
  return {};
}

}  // namespace kvhost::engine
