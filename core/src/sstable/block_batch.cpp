#include "sstable/block_batch.hpp"

#include <algorithm>
#include <cstring>

#include "base/prefetch.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kKeyBytes = 4096;
constexpr std::size_t kWide = 16;

// May write kWide bytes though `bytes` has fewer: one load and one store instead of a call.
void copy_wide(std::string_view bytes, const char* readable_end, char* to) {
  if (bytes.size() <= kWide && readable_end - bytes.data() >= std::ptrdiff_t{kWide}) {
    std::memcpy(to, bytes.data(), kWide);
  } else {
    std::memcpy(to, bytes.data(), bytes.size());
  }
}

}  // namespace

std::span<const Record> BlockBatch::decode(const DataBlock& shared, std::size_t first,
                                           std::size_t wanted) {
  // For all that the compiler knows, the stores of keys could change any other.
  const DataBlock block = shared;
  const std::size_t most = std::min(block.entries() - first, wanted);
  std::size_t room = std::max(kKeyBytes, block.key_size(first));
  if (key_room_ < room) {
    keys_ = std::make_unique_for_overwrite<char[]>(room + kHeadBytes + kWide);
    key_room_ = room;
  }

  const std::string_view prefix = block.prefix();
  const uint64_t prefix_head = key_head(prefix);
  const std::string_view last_value = block.value(block.entries() - 1);
  const char* const end = last_value.data() + last_value.size();
  Record* record = records_.data();
  char* key = keys_.get();
  for (std::size_t entry = first; entry < first + most; ++entry, ++record) {
    const std::size_t size = block.key_size(entry);
    if (size > room) break;
    copy_wide(prefix, end, key);
    store_head(key + prefix.size(), block.head(entry));
    copy_wide(block.tail(entry), end, key + prefix.size() + kHeadBytes);
    std::construct_at(record, block.record(entry, {key, size}, prefix_head));
    prefetch_value_front(record->value.data());
    key += size;
    room -= size;
  }
  return {records_.data(), record};
}

}  // namespace kvhost::engine
