#include "sstable/block_batch.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/prefetch.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kKeyBytes = 4096;
constexpr std::size_t kWide = 16;

// May copy kWide bytes though `size` is less: one load and one store instead of a call. The ranges
// may then overlap.
void copy_wide(const char* from, std::size_t size, const char* readable_end, char* to) {
  if (size <= kWide && readable_end - from >= std::ptrdiff_t{kWide}) {
    std::memmove(to, from, kWide);
  } else {
    std::memcpy(to, from, size);
  }
}

}  // namespace

std::span<const Record> BlockBatch::decode(const DataBlock& shared, BlockPosition& first,
                                           std::string_view previous, std::size_t wanted) {
  // For all that the compiler knows, the stores of keys could change any other.
  const DataBlock block = shared;
  BlockPosition at = first;
  const std::size_t end = at.entry + std::min(block.entries() - at.entry, wanted);
  std::size_t room = std::max(kKeyBytes, block.key_size(at.entry));
  // `previous` may lie in the old buffer.
  std::unique_ptr<char[]> old;
  if (key_room_ < room) {
    old = std::exchange(keys_, std::make_unique_for_overwrite<char[]>(room + kWide));
    key_room_ = room;
  }
  const char* const keys_end = keys_.get() + key_room_ + kWide;
  Record* record = records_.data();
  char* key = keys_.get();
  if (block.shared(at.entry) != 0) std::memmove(key, previous.data(), block.shared(at.entry));
  const char* last = nullptr;
  uint64_t head = 0;
  for (; at.entry < end; at = block.after(at), ++record) {
    const std::size_t kept = block.shared(at.entry);
    const std::string_view rest = block.rest(at);
    const std::size_t size = kept + rest.size();
    if (size > room) break;
    if (last != nullptr) copy_wide(last, kept, keys_end, key);
    copy_wide(rest.data(), rest.size(), block.end(), key + kept);
    head = last == nullptr ? key_head({key, size}) : next_head(head, kept, rest);
    std::construct_at(record, Record{{key, size},
                                     block.value(at),
                                     block.sequence(at.entry),
                                     block.type(at.entry),
                                     block.expires_at_ms(at.entry),
                                     head});
    prefetch_value_front(record->value.data());
    last = key;
    key += size;
    room -= size;
  }
  first = at;
  return {records_.data(), record};
}

}  // namespace kvhost::engine
