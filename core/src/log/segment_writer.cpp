#include "log/segment_writer.hpp"

#include "file/fault_records.hpp"
#include "log/newest_segment.hpp"

namespace kvhost::engine {
namespace {

Result<std::unique_ptr<PositionedFile>> open(FileSystem& files, const std::string& path,
                                             bool is_mapped) {
  return is_mapped ? files.open_mapped(path) : files.open_positioned(path);
}

// A sync of a mapped file is one of its beginning, up to what was written through it. So the rest
// of a spare, which belongs to an earlier life and need never have been on the device, stays where
// it is: in a log that is seldom synced that saves a second write of every record.
Status write_header(FileSystem& files, const std::string& spare, SegmentHeader header,
                    bool is_mapped) {
  KVHOST_TRY_ASSIGN(const auto file, open(files, spare, is_mapped));
  KVHOST_TRY_ASSIGN(header.file_bytes, file->size());
  KVHOST_TRY(file->write_at(0, encode_segment_header(header)));
  KVHOST_TRY(file->sync());
  return file->close();
}

// Into the kernel's cache only: records take their place there before the device is written to, and
// stores to a mapping find pages. A writer that waits gets the rest of them one by one instead.
Status write_zeros(PositionedFile& file, uint64_t from, uint64_t end,
                   const std::atomic<bool>& is_awaited) {
  const std::string zeros(std::size_t{256} << 10, '\0');
  for (uint64_t at = from; at < end && !is_awaited; at += zeros.size()) {
    KVHOST_TRY(file.write_at(at, std::string_view(zeros).substr(0, end - at)));
  }
  return Status::ok();
}

}  // namespace

Result<std::shared_ptr<SegmentWriter>> SegmentWriter::begin(
    FileSystem& files, const std::string& directory, SegmentPool& pool, uint64_t size,
    const SegmentHeader& header, bool is_mapped, const std::atomic<bool>& is_awaited) {
  KVHOST_TRY_ASSIGN(const SegmentPool::Taken spare, pool.take(size));
  const std::string path = directory + "/" + segment_file_name(header.number);
  Status named = write_header(files, spare.path, header, is_mapped);
  if (named.is_ok()) named = files.rename(spare.path, path);
  if (!named.is_ok()) {
    // Never written to again: after a failed sync nobody knows what it holds.
    static_cast<void>(files.remove(spare.path));
    return named;
  }
  {
    const LogWait wait;
    KVHOST_TRY(files.sync_directory(directory));
    KVHOST_TRY(record_newest_segment(files, directory, header.number));
  }
  if (spare.is_blank) {
    KVHOST_TRY_ASSIGN(const auto blank, files.open_positioned(path));
    KVHOST_TRY_ASSIGN(const uint64_t end, blank->size());
    KVHOST_TRY(write_zeros(*blank, kSegmentHeaderSize, end, is_awaited));
  }
  // Opened anew, so that errors name the segment and not the spare that it was.
  KVHOST_TRY_ASSIGN(auto file, open(files, path, is_mapped));
  KVHOST_TRY_ASSIGN(const uint64_t file_bytes, file->size());
  return std::shared_ptr<SegmentWriter>(new SegmentWriter(header, std::move(file), file_bytes));
}

}  // namespace kvhost::engine
