#include "sstable/data_block_builder.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.hpp"
#include "sstable/block_envelope.hpp"
#include "sstable/shared_prefix.hpp"

namespace kvhost::engine {
namespace {

template <std::size_t Width, typename Entry, typename Number>
char* store_numbers(char* to, const std::vector<Entry>& entries, Number number) {
  for (const Entry& entry : entries) {
    const uint64_t value = number(entry);
    std::memcpy(to, &value, Width);
    to += Width;
  }
  return to;
}

// Returns the end of the column.
template <typename Entry, typename Number>
char* store_column(char* to, uint8_t width, const std::vector<Entry>& entries, Number number) {
  switch (width) {
    case 0:
      return to;
    case 1:
      return store_numbers<1>(to, entries, number);
    case 2:
      return store_numbers<2>(to, entries, number);
    case 3:
      return store_numbers<3>(to, entries, number);
    case 4:
      return store_numbers<4>(to, entries, number);
    default:
      return store_numbers<8>(to, entries, number);
  }
}

}  // namespace

void DataBlockBuilder::Extremes::add(const Record& record, std::size_t shared) {
  ++entries;
  key_bytes += record.key.size() - shared;
  value_bytes += record.value.size();
  max_key_part = std::max<uint64_t>({max_key_part, shared, record.key.size() - shared});
  min_value = std::min<uint64_t>(min_value, record.value.size());
  max_value = std::max<uint64_t>(max_value, record.value.size());
  min_sequence = std::min(min_sequence, record.sequence);
  max_sequence = std::max(max_sequence, record.sequence);
  if (record.expires_at_ms != 0) {
    min_expiry = std::min(min_expiry, record.expires_at_ms);
    max_expiry = std::max(max_expiry, record.expires_at_ms);
  }
  (record.type == RecordType::kPut ? has_puts : has_tombstones) = true;
}

DataBlockHeader DataBlockBuilder::Extremes::header() const {
  using enum DataBlockHeader::Types;
  const bool expires = max_expiry != 0;
  return {.entries = static_cast<uint32_t>(entries),
          .key_width = column_width(max_key_part),
          .value_width = column_width(min_value == max_value ? 0 : max_value),
          .sequence_width = column_width(max_sequence - min_sequence),
          .expiry_width = column_width(expires ? max_expiry - min_expiry + 1 : 0),
          .types = !has_tombstones ? kAllPuts : (has_puts ? kColumn : kAllTombstones),
          .key_bytes = static_cast<uint32_t>(key_bytes),
          .value_bytes = static_cast<uint32_t>(value_bytes),
          .sequence_base = min_sequence,
          .expiry_base = expires ? min_expiry : 0};
}

void DataBlockBuilder::reserve(std::size_t entries, std::size_t bytes) {
  entries_.reserve(entries);
  if (bytes > kLargeBlockBytes) return;
  keys_.reserve(bytes);
  values_.reserve(bytes);
}

bool DataBlockBuilder::fits(const Record& record, std::size_t limit) const {
  constexpr std::size_t kWidestEntry = 1 + 3 * 4 + 8 + 1 + 8;
  const std::size_t at_most = DataBlockHeader::kBytes + (entries_.size() + 1) * kWidestEntry +
                              extremes_.key_bytes + extremes_.value_bytes + record.key.size() +
                              record.value.size();
  if (at_most <= limit) return true;
  Extremes with = extremes_;
  with.add(record, shared_prefix(last_key_, record.key));
  return with.header().block_bytes() <= limit;
}

bool DataBlockBuilder::add(const Record& record, uint8_t tag) {
  const std::size_t shared = shared_prefix(last_key_, record.key);
  const std::string_view rest = record.key.substr(shared);
  extremes_.add(record, shared);
  KVHOST_ASSERT(extremes_.key_bytes + extremes_.value_bytes <= UINT32_MAX,
                "a data block would grow beyond 4 GiB");
  if (!borrowed_.empty()) values_ = std::exchange(borrowed_, {});
  entries_.push_back({static_cast<uint32_t>(shared), static_cast<uint32_t>(rest.size()),
                      static_cast<uint32_t>(record.value.size()), tag, record.type, record.sequence,
                      record.expires_at_ms});
  keys_.append(rest);
  last_key_.assign(record.key);
  if (entries_.size() == 1 && record.value.size() > kLargeBlockBytes) {
    borrowed_ = record.value;
    return true;
  }
  values_.append(record.value);
  return false;
}

std::string DataBlockBuilder::finish() {
  std::string block;
  // The trailer is appended in place.
  block.reserve(block_bytes() + kBlockTrailerBytes);
  block.resize(block_bytes());
  finish_into(block.data());
  return block;
}

void DataBlockBuilder::finish_into(char* to) {
  KVHOST_ASSERT(!entries_.empty(), "an empty data block was finished");
  const DataBlockHeader header = extremes_.header();
  header.store(to);
  char* at = to + DataBlockHeader::kBytes;
  const auto column = [&](uint8_t width, auto number) {
    at = store_column(at, width, entries_, number);
  };
  column(1, [](const Entry& one) { return one.tag; });
  column(header.key_width, [](const Entry& one) { return one.shared; });
  column(header.key_width, [](const Entry& one) { return one.rest; });
  column(header.value_width, [](const Entry& one) { return one.value_size; });
  column(header.sequence_width,
         [base = header.sequence_base](const Entry& one) { return one.sequence - base; });
  column(header.types == DataBlockHeader::Types::kColumn ? 1 : 0,
         [](const Entry& one) { return static_cast<uint8_t>(one.type); });
  column(header.expiry_width, [base = header.expiry_base](const Entry& one) {
    return one.expires_at_ms == 0 ? 0 : one.expires_at_ms - base + 1;
  });
  at += keys_.copy(at, keys_.size());
  const std::string_view values = borrowed_.empty() ? std::string_view(values_) : borrowed_;
  at += values.copy(at, values.size());
  KVHOST_ASSERT(at == to + header.block_bytes(), "a data block differs from its announced size");
  entries_.clear();
  keys_.clear();
  values_.clear();
  last_key_.clear();
  borrowed_ = {};
  if (values_.capacity() > kLargeBlockBytes) values_.shrink_to_fit();
  extremes_ = {};
}

}  // namespace kvhost::engine
