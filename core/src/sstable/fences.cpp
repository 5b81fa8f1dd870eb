#include "sstable/fences.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/coding.hpp"
#include "sstable/shared_prefix.hpp"

namespace kvhost::engine {

void FenceBuilder::add_block(std::string_view first_key, std::string_view last_key,
                             uint64_t stored_bytes) {
  if (blocks_ > 0) {
    KVHOST_ASSERT(last_key_ <= first_key, "data blocks were added out of order");
    const bool continues = last_key_ == first_key;
    const std::string_view fence =
        continues ? first_key : first_key.substr(0, shared_prefix(last_key_, first_key) + 1);
    const std::size_t shared = shared_prefix(last_fence_, fence);
    append_varint64(bytes_, (uint64_t{shared} << 1) | (continues ? 1 : 0));
    append_length_prefixed(bytes_, fence.substr(shared));
    last_fence_.assign(fence);
  }
  append_varint64(bytes_, stored_bytes);
  last_key_.assign(last_key);
  ++blocks_;
}

std::string FenceBuilder::finish(uint64_t first_offset) const {
  std::string block;
  append_varint64(block, blocks_);
  append_varint64(block, first_offset);
  block.append(bytes_);
  return block;
}

Result<Fences> Fences::load(std::string_view bytes, uint64_t data_end, uint64_t block_offset,
                            const std::string& path) {
  const auto damaged = [&](const std::string& what) {
    return table_corruption(path, block_offset, "index: " + what);
  };
  Decoder decoder(bytes);
  const uint64_t blocks = decoder.varint64();
  uint64_t offset = decoder.varint64();
  // A block takes at least one byte here.
  if (!decoder.ok() || blocks > decoder.remaining()) {
    return damaged("blocks: at most " + expected_found(decoder.remaining(), blocks));
  }
  Fences fences;
  if (blocks == 0) return fences;
  std::vector<std::string> keys;
  keys.reserve(blocks - 1);
  fences.offsets_.reserve(blocks + 1);
  std::string key;
  for (uint64_t i = 0; i < blocks; ++i) {
    if (i > 0) {
      const uint64_t shared = decoder.varint64();
      const std::string_view rest = decoder.length_prefixed();
      if (!decoder.ok() || (shared >> 1) > key.size()) {
        return damaged("entry " + std::to_string(i) +
                       " has a shared prefix longer than the previous key: " +
                       expected_found(key.size(), shared >> 1));
      }
      const std::string last = key;
      key.resize(shared >> 1);
      key.append(rest);
      const bool continues = (shared & 1) != 0;
      if (i > 1 && key < last) return damaged("entry " + std::to_string(i) + " is out of order");
      fences.continues_.push_back(continues);
      keys.push_back(key);
    }
    const uint64_t size = decoder.varint64();
    if (!decoder.ok() || offset > data_end || size > data_end - offset ||
        size < kBlockTrailerBytes) {
      return damaged("block " + std::to_string(i) + " at " + std::to_string(offset) + " of " +
                     std::to_string(size) + " bytes lies outside the data section, which ends at " +
                     std::to_string(data_end));
    }
    fences.offsets_.push_back(offset);
    offset += size;
  }
  fences.offsets_.push_back(offset);
  if (!decoder.finished() || offset != data_end) {
    return damaged("the last block does not end where the data section ends: " +
                   expected_found(data_end, offset));
  }
  uint64_t key_bytes = 0;
  for (const std::string& one : keys) key_bytes += one.size();
  if (key_bytes > UINT32_MAX) return damaged("the keys exceed 4 GiB in total");
  fences.fences_ = FenceIndex(keys);
  return fences;
}

std::size_t Fences::find(std::string_view key) const {
  const FenceIndex::Place place = fences_.find(key);
  // The fences that are not above the key stand before its block, or, when that one goes on with
  // versions of this very key, before the block where they begin.
  if (!place.is_equal || !continues(place.not_above)) return place.not_above;
  const std::size_t first = fences_.first_equal(place.not_above - 1);
  return continues(first + 1) ? first : first + 1;
}

std::size_t Fences::block_at(uint64_t offset) const {
  const auto after = std::upper_bound(offsets_.begin(), offsets_.end() - 1, offset);
  return after == offsets_.begin() ? 0 : static_cast<std::size_t>(after - offsets_.begin()) - 1;
}

std::size_t Fences::memory_bytes() const {
  return offsets_.size() * sizeof(uint64_t) + fences_.memory_bytes() + continues_.size() / 8;
}

}  // namespace kvhost::engine
