#include "sstable/data_block_v1.hpp"

#include <cstring>

namespace kvhost::engine {
namespace {

uint64_t tail_bytes_of(uint64_t suffix_size) {
  return suffix_size <= kHeadBytes ? 0 : suffix_size - kHeadBytes;
}

bool is_one_of(uint8_t width, std::initializer_list<uint8_t> allowed) {
  for (const uint8_t one : allowed) {
    if (width == one) return true;
  }
  return false;
}

uint64_t load_width(const char* from, uint8_t width, std::size_t entry) {
  return width == 2 ? load_fixed16(from + entry * 2) : load_fixed32(from + entry * 4);
}

// Ends of a column never go back and the last is `total`.
bool ends_are_sound(const char* ends, uint8_t width, std::size_t entries, uint64_t total) {
  uint64_t last = 0;
  for (std::size_t i = 0; i < entries; ++i) {
    const uint64_t end = load_width(ends, width, i);
    if (end < last) return false;
    last = end;
  }
  return last == total;
}

}  // namespace

void DataBlockV1Header::store(char* to) const {
  std::memset(to, 0, kBytes);
  store_fixed32(to, entries);
  to[4] = static_cast<char>(sequence_width);
  to[5] = static_cast<char>(expiry_width);
  to[6] = static_cast<char>(key_width);
  to[7] = static_cast<char>(value_width);
  store_fixed32(to + 8, prefix_size);
  store_fixed32(to + 12, suffix_size);
  store_fixed32(to + 16, value_size);
  to[20] = static_cast<char>(types);
  store_fixed64(to + 24, sequence_base);
  store_fixed64(to + 32, expiry_base);
  store_fixed32(to + 40, tails_bytes);
  store_fixed32(to + 44, values_bytes);
}

DataBlockV1Header DataBlockV1Header::load(const char* from) {
  DataBlockV1Header header;
  header.entries = load_fixed32(from);
  header.sequence_width = static_cast<uint8_t>(from[4]);
  header.expiry_width = static_cast<uint8_t>(from[5]);
  header.key_width = static_cast<uint8_t>(from[6]);
  header.value_width = static_cast<uint8_t>(from[7]);
  header.prefix_size = load_fixed32(from + 8);
  header.suffix_size = load_fixed32(from + 12);
  header.value_size = load_fixed32(from + 16);
  header.types = static_cast<Types>(from[20]);
  header.sequence_base = load_fixed64(from + 24);
  header.expiry_base = load_fixed64(from + 32);
  header.tails_bytes = load_fixed32(from + 40);
  header.values_bytes = load_fixed32(from + 44);
  return header;
}

uint64_t DataBlockV1Header::block_bytes() const {
  const uint64_t per_entry = kHeadBytes + 1 + sequence_width + expiry_width +
                             (types == Types::kColumn ? 1u : 0u) + 2u * key_width + value_width;
  return kBytes + entries * per_entry + prefix_size + tails_bytes + values_bytes;
}

std::string DataBlockV1::check(std::string_view bytes) {
  const auto differ = [](const char* what, uint64_t expected, uint64_t found) {
    return std::string(what) + ": expected " + std::to_string(expected) + ", found " +
           std::to_string(found);
  };
  if (bytes.size() < DataBlockV1Header::kBytes) {
    return differ("data block is shorter than its header", DataBlockV1Header::kBytes, bytes.size());
  }
  const DataBlockV1Header header = DataBlockV1Header::load(bytes.data());
  if (!is_one_of(header.sequence_width, {0, 1, 2, 4, 8}) ||
      !is_one_of(header.expiry_width, {0, 1, 2, 4, 8}) || !is_one_of(header.key_width, {0, 2, 4}) ||
      !is_one_of(header.value_width, {0, 2, 4}) ||
      header.types > DataBlockV1Header::Types::kColumn) {
    return "data block has a column width or type that this version does not support";
  }
  if (header.entries == 0) return "data block has no entries";
  if (header.block_bytes() != bytes.size()) {
    return differ("data block's size does not match its header", bytes.size(),
                  header.block_bytes());
  }
  const uint64_t n = header.entries;
  if (header.key_width == 0 && n * tail_bytes_of(header.suffix_size) != header.tails_bytes) {
    return differ("data block has the wrong total key size", n * tail_bytes_of(header.suffix_size),
                  header.tails_bytes);
  }
  if (header.value_width == 0 && n * header.value_size != header.values_bytes) {
    return differ("data block has the wrong total value size", n * header.value_size,
                  header.values_bytes);
  }
  const DataBlockV1 block(bytes);
  if (header.value_width != 0 &&
      !ends_are_sound(block.value_ends_, header.value_width, n, header.values_bytes)) {
    return "data block's value offsets are out of order";
  }
  if (header.key_width != 0) {
    if (!ends_are_sound(block.tail_ends_, header.key_width, n, header.tails_bytes)) {
      return "data block's key offsets are out of order";
    }
    for (std::size_t i = 0; i < n; ++i) {
      if (tail_bytes_of(block.suffix_size(i)) != block.tail(i).size()) {
        return "data block's key sizes and key offsets disagree at entry " + std::to_string(i);
      }
    }
  }
  for (std::size_t i = 0; block.types_ != nullptr && i < n; ++i) {
    if (block.type(i) != RecordType::kPut && block.type(i) != RecordType::kTombstone) {
      return "data block has a record of unknown type at entry " + std::to_string(i);
    }
  }
  return {};
}

DataBlockV1::DataBlockV1(std::string_view bytes) {
  const DataBlockV1Header header = DataBlockV1Header::load(bytes.data());
  const std::size_t n = header.entries;
  entries_ = n;
  sequence_width_ = header.sequence_width;
  expiry_width_ = header.expiry_width;
  key_width_ = header.key_width;
  value_width_ = header.value_width;
  prefix_size_ = header.prefix_size;
  suffix_size_ = header.suffix_size;
  tail_size_ = tail_bytes_of(header.suffix_size);
  value_size_ = header.value_size;
  sequence_base_ = header.sequence_base;
  expiry_base_ = header.expiry_base;
  heads_ = bytes.data() + DataBlockV1Header::kBytes;
  tags_ = heads_ + n * kHeadBytes;
  sequences_ = tags_ + n;
  const char* at = sequences_ + n * sequence_width_;
  if (header.types == DataBlockV1Header::Types::kColumn) {
    types_ = at;
    at += n;
  } else {
    one_type_ = static_cast<uint8_t>(header.types == DataBlockV1Header::Types::kAllPuts
                                         ? RecordType::kPut
                                         : RecordType::kTombstone);
  }
  expiries_ = at;
  suffix_sizes_ = expiries_ + n * expiry_width_;
  tail_ends_ = suffix_sizes_ + n * key_width_;
  value_ends_ = tail_ends_ + n * key_width_;
  prefix_ = value_ends_ + n * value_width_;
  tails_ = prefix_ + prefix_size_;
  values_ = tails_ + header.tails_bytes;
}

}  // namespace kvhost::engine
