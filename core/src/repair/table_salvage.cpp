#include "repair/table_salvage.hpp"

#include <algorithm>
#include <tuple>

#include "encryption/table_cipher.hpp"
#include "repair/whole_tables.hpp"
#include "sstable/block_upgrade.hpp"
#include "sstable/data_block.hpp"
#include "sstable/fences.hpp"
#include "sstable/filter.hpp"
#include "sstable/small_blocks.hpp"
#include "sstable/table_builder.hpp"
#include "sstable/table_frame.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kSectorBytes = 4096;

// Sectors that the disk cannot read are left as zeros.
Result<std::string> read_around_errors(FileSystem& files, const std::string& path) {
  KVHOST_TRY_ASSIGN(const auto file, files.open_for_reading(path));
  KVHOST_TRY_ASSIGN(const uint64_t size, file->size());
  std::string bytes(size, '\0');
  if (file->read_at(0, bytes)) return bytes;
  for (std::size_t at = 0; at < size; at += kSectorBytes) {
    static_cast<void>(
        file->read_at(at, std::span(bytes).subspan(at, std::min(kSectorBytes, size - at))));
  }
  return bytes;
}

// The bytes of a corrupt SSTable, and the places of its intact blocks.
class CorruptTable {
 public:
  CorruptTable(std::string bytes, const std::string& path)
      : bytes_(std::move(bytes)), path_(path) {}

  // It fails only if the table's key is missing.
  Status find_blocks(const FileMetadata* known) {
    if (bytes_.size() < kTableHeaderBytes + kTableFooterBytes) return {};
    const std::string_view all = bytes_;
    const auto header = decode_table_header(all.substr(0, kTableHeaderBytes), path_);
    const auto footer =
        TableFooter::decode(all.substr(all.size() - kTableFooterBytes), all.size(), path_);
    KeyId key = kPlaintext;
    if (header) std::tie(identity_, key) = std::tie(header->identity, header->key);
    if (footer) std::tie(identity_, key) = std::tie(footer->identity, footer->key);
    if (known != nullptr) std::tie(identity_, key) = std::tie(known->identity, known->key);
    KVHOST_TRY_ASSIGN(const Cipher* const cipher, cipher_of_file(key, path_));
    // The footer is not read again, so it does not matter where a truncated file's data ends.
    if (cipher != nullptr) TableCipher(*cipher, identity_, kTableHeaderBytes).apply(0, bytes_);
    if (!footer || !follow_fences(*footer)) scan();
    return {};
  }

  Result<OpenedBlock> open(const BlockHandle& block, BlockKind kind) const {
    return open_block(std::string_view(bytes_).substr(block.offset, block.size), kind, block.offset,
                      identity_, path_);
  }
  // In order. There are gaps where scan() has found nothing.
  const std::vector<BlockHandle>& data_blocks() const { return data_blocks_; }
  // Where the last data block ends, or 0 if that is unknown.
  uint64_t data_end() const { return data_end_; }
  const BlockHandle& range_tombstones() const { return range_tombstones_; }

 private:
  bool follow_fences(const TableFooter& footer) {
    data_end_ = footer.data_end;
    range_tombstones_ = footer.range_tombstones;
    const auto block = open(footer.fences, BlockKind::kFences);
    if (!block) return false;
    const auto fences = Fences::load(block->payload, footer.data_end, footer.fences.offset, path_);
    if (!fences) return false;
    for (std::size_t i = 0; i < fences->blocks(); ++i) data_blocks_.push_back(fences->handle(i));
    return true;
  }

  // Finds blocks by their trailers. A block begins at the end of the last intact one, or at one of
  // the latest trailers that were not confirmed by a checksum.
  void scan() {
    constexpr std::size_t kMostStarts = 16;
    std::vector<uint64_t> starts = {kTableHeaderBytes};
    for (uint64_t end = kTableHeaderBytes + kBlockTrailerBytes; end <= bytes_.size(); ++end) {
      const std::string_view trailer = std::string_view(bytes_).substr(end - kBlockTrailerBytes, 4);
      const auto kind = static_cast<BlockKind>(trailer[1]);
      if (static_cast<uint8_t>(trailer[0]) > 2 || kind < BlockKind::kData ||
          kind > BlockKind::kProperties || trailer[2] != 0 || trailer[3] != 0) {
        continue;
      }
      const auto confirms = [&](uint64_t start) { return take(start, end, kind); };
      if (std::any_of(starts.begin(), starts.end(), confirms)) starts.clear();
      if (starts.size() == kMostStarts) starts.erase(starts.begin() + 1);
      starts.push_back(end);
    }
  }

  bool take(uint64_t previous_end, uint64_t end, BlockKind kind) {
    uint64_t start = previous_end;
    if (kind == BlockKind::kFilter) start += -start % Filter::kLineBytes;
    if (start + kBlockTrailerBytes > end) return false;
    const BlockHandle block{start, end - start};
    // The stated size rules out most false trailers without a checksum.
    const char* const trailer = bytes_.data() + end - kBlockTrailerBytes;
    const uint64_t body = block.size - kBlockTrailerBytes;
    const uint64_t payload = load_fixed32(trailer + 4);
    if (trailer[0] == 0 ? payload > body || body - payload > kSectorBytes : payload <= body) {
      return false;
    }
    if (!open(block, kind)) return false;
    if (kind == BlockKind::kData) data_blocks_.push_back(block);
    if (kind == BlockKind::kRangeTombstones) range_tombstones_ = block;
    // Either of these can directly follow the data.
    const bool follows_data = kind == BlockKind::kFilter || kind == BlockKind::kRangeTombstones;
    if (follows_data && data_end_ == 0) data_end_ = previous_end;
    return true;
  }

  std::string bytes_;
  const std::string& path_;
  FileIdentity identity_;
  std::vector<BlockHandle> data_blocks_;
  uint64_t data_end_ = 0;
  BlockHandle range_tombstones_;
};

// Copies the intact blocks in order, and describes the gaps between them.
class BlockCopier {
 public:
  BlockCopier(const CorruptTable& from, TableBuilder& to, const std::string& path)
      : from_(from), to_(to), path_(path) {}

  Status copy_records(const FileMetadata* known) {
    uint64_t copied_to = kTableHeaderBytes;
    for (const BlockHandle& handle : from_.data_blocks()) {
      auto opened = from_.open(handle, BlockKind::kData);
      if (!opened || !check_and_upgrade(*opened).empty()) continue;
      const DataBlock block(opened->payload);
      if (handle.offset != copied_to) note_gap(copied_to, shown_key(block.key(0)));
      for (std::size_t i = 0; i < block.entries(); ++i) KVHOST_TRY(copy_record(block, i));
      copied_to = handle.offset + handle.size;
    }
    if (known != nullptr && known->entries == to_.entries()) return Status::ok();
    if (copied_to != from_.data_end()) {
      note_gap(copied_to, known != nullptr ? shown_key(known->range.largest) : "the table's end");
    }
    return Status::ok();
  }

  // Returns whether there are any.
  bool copy_range_tombstones(const FileMetadata* known) {
    const BlockHandle& handle = from_.range_tombstones();
    if (handle.size == 0 && (known == nullptr || known->range_deletes == 0)) return false;
    if (const auto block = from_.open(handle, BlockKind::kRangeTombstones)) {
      if (const auto all = decode_range_tombstones(block->payload, handle.offset, path_)) {
        for (const RangeTombstone& one : (*all)->tombstones()) to_.add_range_tombstone(one);
        return !(*all)->empty();
      }
    }
    lost_.push_back(path_ + ": all range deletes in this table");
    return false;
  }

  std::vector<std::string> take_lost() { return std::move(lost_); }

 private:
  Status copy_record(const DataBlock& block, std::size_t entry) {
    std::string key = block.key(entry);
    const SequenceNumber sequence = block.sequence(entry);
    if (to_.entries() > 0 && compare_internal(last_key_, last_sequence_, key, sequence) >= 0) {
      lost_.push_back(path_ + ": a record of the key " + shown_key(key) +
                      ", which is out of order");
      return Status::ok();
    }
    last_key_ = std::move(key);
    last_sequence_ = sequence;
    return to_.add({last_key_, block.value(block.position(entry)), sequence, block.type(entry),
                    block.expires_at_ms(entry)});
  }

  void note_gap(uint64_t offset, const std::string& until) {
    lost_.push_back(path_ + ": the records between " +
                    (to_.entries() > 0 ? shown_key(last_key_) : "the table's start") + " and " +
                    until + " (corrupt from offset " + std::to_string(offset) + ")");
  }

  const CorruptTable& from_;
  TableBuilder& to_;
  const std::string& path_;
  std::string last_key_;
  SequenceNumber last_sequence_ = 0;
  std::vector<std::string> lost_;
};

}  // namespace

Result<SalvagedTable> salvage_table(FileSystem& files, const std::string& path,
                                    const FileMetadata* known, VersionSet& target) {
  auto bytes = read_around_errors(files, path);
  if (!bytes)
    return is_fatal(bytes.error()) ? Result<SalvagedTable>(bytes.error()) : SalvagedTable{};
  CorruptTable corrupt(std::move(*bytes), path);
  KVHOST_TRY(corrupt.find_blocks(known));
  const uint64_t number = target.new_file_number();
  const std::string new_path = table_path(target.directory(), number);
  KVHOST_TRY_ASSIGN(auto file, files.create(new_path));
  TableOptions options;
  options.identity = FileIdentity::random();
  options.key = target.write_key();
  options.codec = known != nullptr ? known->codec : Codec::kLz4;
  options.version = kFirstTableFormatVersion;
  TableBuilder builder(options, std::move(file), new_path);
  BlockCopier copier(corrupt, builder, path);
  KVHOST_TRY(copier.copy_records(known));
  if (!copier.copy_range_tombstones(known) && builder.entries() == 0) {
    KVHOST_TRY(files.remove(new_path));
    return SalvagedTable{};
  }
  KVHOST_TRY_ASSIGN(const TableProperties properties, builder.finish());
  const uint64_t created_at_ms = known != nullptr ? known->created_at_ms : 0;
  return SalvagedTable{FileMetadata::of_table(number, properties, created_at_ms),
                       copier.take_lost()};
}

}  // namespace kvhost::engine
