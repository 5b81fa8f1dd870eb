#include "sstable/data_block.hpp"

#include <algorithm>
#include <cstring>

#include "base/prefetch.hpp"
#include "sstable/block_envelope.hpp"
#include "sstable/shared_prefix.hpp"

namespace kvhost::engine {
namespace {

// The last lines of a range, as many as a processor fetches at a time.
void prefetch_range(const char* begin, const char* end) {
  constexpr std::ptrdiff_t kLine = 64;
  constexpr std::ptrdiff_t kMostLines = 16;
  prefetch_line(begin);
  const std::ptrdiff_t bytes = std::min(end - begin, kMostLines * kLine);
  for (std::ptrdiff_t back = 0; back < bytes; back += kLine) prefetch_line(end - back);
}

bool has_known_widths(const DataBlockHeader& header) {
  const auto is_number = [](uint8_t width) { return width <= 4 || width == 8; };
  return header.key_width >= 1 && header.key_width <= 4 && header.value_width <= 4 &&
         is_number(header.sequence_width) && is_number(header.expiry_width) &&
         header.types <= DataBlockHeader::Types::kColumn;
}

}  // namespace

void DataBlockHeader::store(char* to) const {
  store_fixed32(to, entries);
  to[kMarkerOffset] = kMarker;
  to[5] = static_cast<char>(key_width);
  to[6] = static_cast<char>(value_width);
  to[7] = static_cast<char>(sequence_width);
  to[8] = static_cast<char>(expiry_width);
  to[9] = static_cast<char>(types);
  to[10] = to[11] = 0;
  store_fixed32(to + 12, key_bytes);
  store_fixed32(to + 16, value_bytes);
  store_fixed64(to + 20, sequence_base);
  store_fixed64(to + 28, expiry_base);
}

DataBlockHeader DataBlockHeader::load(const char* from) {
  return {.entries = load_fixed32(from),
          .key_width = static_cast<uint8_t>(from[5]),
          .value_width = static_cast<uint8_t>(from[6]),
          .sequence_width = static_cast<uint8_t>(from[7]),
          .expiry_width = static_cast<uint8_t>(from[8]),
          .types = static_cast<Types>(from[9]),
          .key_bytes = load_fixed32(from + 12),
          .value_bytes = load_fixed32(from + 16),
          .sequence_base = load_fixed64(from + 20),
          .expiry_base = load_fixed64(from + 28)};
}

DataBlock::DataBlock(std::string_view bytes) {
  const DataBlockHeader header = DataBlockHeader::load(bytes.data());
  entries_ = header.entries;
  const char* at = bytes.data() + DataBlockHeader::kBytes;
  const auto next_column = [&](uint8_t width) {
    const BlockColumn column(at, width);
    at += entries_ * width;
    return column;
  };
  tags_ = next_column(1);
  shared_ = next_column(header.key_width);
  rests_ = next_column(header.key_width);
  value_sizes_ = next_column(header.value_width);
  sequences_ = next_column(header.sequence_width);
  types_ = next_column(header.types == DataBlockHeader::Types::kColumn ? 1 : 0);
  expiries_ = next_column(header.expiry_width);
  keys_ = at;
  values_ = keys_ + header.key_bytes;
  end_ = values_ + header.value_bytes;
  sequence_base_ = header.sequence_base;
  expiry_base_ = header.expiry_base;
  if (header.value_width == 0) value_size_ = header.value_bytes / header.entries;
  if (header.types == DataBlockHeader::Types::kAllTombstones) one_type_ = RecordType::kTombstone;
}

std::string DataBlock::check(std::string_view bytes) {
  if (bytes.size() < DataBlockHeader::kBytes) {
    return "data block is shorter than its header: " +
           expected_found(DataBlockHeader::kBytes, bytes.size());
  }
  const DataBlockHeader header = DataBlockHeader::load(bytes.data());
  if (bytes[DataBlockHeader::kMarkerOffset] != DataBlockHeader::kMarker ||
      !has_known_widths(header)) {
    return "data block has a column width or type that this version does not support";
  }
  if (header.entries == 0) return "data block has no entries";
  if (header.block_bytes() != bytes.size()) {
    return "data block's size does not match its header: " +
           expected_found(bytes.size(), header.block_bytes());
  }
  const DataBlock block(bytes);
  const BlockPosition end = block.position(header.entries);
  if (end.key_offset != header.key_bytes) {
    return "data block has the wrong total key size: " +
           expected_found(end.key_offset, header.key_bytes);
  }
  if (end.value_offset != header.value_bytes) {
    return "data block has the wrong total value size: " +
           expected_found(end.value_offset, header.value_bytes);
  }
  std::size_t previous_size = 0;
  for (std::size_t entry = 0; entry < header.entries; ++entry) {
    if (block.shared(entry) > previous_size) {
      return "data block's entry " + std::to_string(entry) +
             " shares more bytes than the previous key has";
    }
    previous_size = block.key_size(entry);
  }
  for (std::size_t entry = 0; block.types_.width() != 0 && entry < header.entries; ++entry) {
    if (block.type(entry) != RecordType::kPut && block.type(entry) != RecordType::kTombstone) {
      return "data block has a record of unknown type at entry " + std::to_string(entry);
    }
  }
  return {};
}

// The bytes before `needed` come from the last earlier entry that shares fewer. There is one,
// because the first entry shares nothing, and check() has proved that its key is long enough.
template <typename Visit>
bool DataBlock::visit_key(const BlockPosition& at, std::size_t known, Visit visit) const {
  std::size_t entry = at.entry;
  std::size_t offset = at.key_offset;
  std::size_t needed = key_size(entry);
  for (;;) {
    const std::size_t begin = shared(entry);
    if (!visit(begin, std::string_view(keys_ + offset, needed - begin))) return false;
    if (begin <= known) return true;
    needed = begin;
    const std::size_t source = shared_.last_below(entry, needed);
    offset -= rests_.sum(source, entry);
    entry = source;
  }
}

void DataBlock::store_key(const BlockPosition& at, std::size_t known, char* to) const {
  visit_key(at, known, [to](std::size_t begin, std::string_view bytes) {
    bytes.copy(to + begin, bytes.size());
    return true;
  });
}

std::string DataBlock::key(std::size_t entry) const {
  std::string key(key_size(entry), '\0');
  store_key(position(entry), 0, key.data());
  return key;
}

DataBlock::Match DataBlock::find(std::string_view key, uint8_t tag,
                                 SequenceNumber max_sequence) const {
  BlockPosition at;
  const bool is_found = tags_.find_byte(entries_, tag, [&](std::size_t entry) {
    if (key_size(entry) != key.size()) return false;
    at = position(entry);
    prefetch(at);
    return visit_key(at, 0, [key](std::size_t begin, std::string_view bytes) {
      return shared_prefix({key.data() + begin, bytes.size()}, bytes) == bytes.size();
    });
  });
  if (!is_found) return {};
  while (sequence(at.entry) > max_sequence) {
    at = after(at);
    if (at.entry == entries_) return {std::nullopt, true};
    if (shared(at.entry) != key.size() || rests_[at.entry] != 0) return {};
  }
  return {at, false};
}

// An entry that shares more than `matched` bytes with its predecessor is lower than the key for the
// same reason, and one that shares fewer is higher. Only the others are compared.
BlockPosition DataBlock::lower_bound_from(const BlockPosition& first, std::size_t matched,
                                          std::string_view key, SequenceNumber sequence) const {
  std::size_t entry = first.entry;
  std::size_t offset = first.key_offset;
  for (; entry < entries_; offset += rests_[entry++]) {
    if (shared(entry) > matched) {
      const std::size_t next = shared_.first_at_most(entry + 1, entries_, matched);
      offset += rests_.sum(entry, next);
      entry = next;
      if (entry == entries_) break;
    }
    if (shared(entry) < matched) break;
    const std::string_view own(keys_ + offset, rests_[entry]);
    const std::size_t same = shared_prefix(own, key.substr(matched));
    matched += same;
    if (matched == key.size()) {
      if (same != own.size() || this->sequence(entry) <= sequence) break;
    } else if (same != own.size() &&
               static_cast<uint8_t>(own[same]) > static_cast<uint8_t>(key[matched])) {
      break;
    }
  }
  return {entry, offset, value_offset(entry)};
}

BlockPosition DataBlock::lower_bound(std::string_view key, SequenceNumber sequence) const {
  prefetch_range(keys_, values_);
  return lower_bound_from({}, 0, key, sequence);
}

void DataBlock::prefetch(const BlockPosition& at) const {
  const std::string_view bytes = value(at);
  prefetch_range(keys_, keys_ + at.key_offset + rests_[at.entry]);
  prefetch_line(sequences_.address(at.entry));
  prefetch_line(bytes.data());
  prefetch_line(bytes.data() + bytes.size() / 2);
  prefetch_line(bytes.data() + bytes.size());
}

void DataBlock::prefetch_tags() const { prefetch_range(tags_.address(0), sequences_.address(0)); }

void DataBlock::prefetch_tagged(uint8_t tag) const {
  tags_.find_byte(entries_, tag, [this](std::size_t entry) {
    prefetch(position(entry));
    return false;
  });
}

}  // namespace kvhost::engine
