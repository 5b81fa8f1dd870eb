// One page of a table's fences, decoded so that it can be searched in the block cache. Its blocks
// are numbered from 0. The PageDirectory has the fence of block 0, so the page omits it.
//
// The bytes are 32-bit words and then text: the number of blocks n; the length of the prefix that
// all fences share; n + 1 offsets of the blocks from the first; for each block, twice the end of
// its fence's suffix, plus 1 if it continues a key; the prefix; the suffixes.
//
// Threads:   immutable.
// Lifetime:  borrows its bytes.
// Errors:    CORRUPTION from decode().
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.hpp"
#include "cache/block_cache.hpp"
#include "kvhost/result.hpp"
#include "sstable/fences.hpp"

namespace kvhost::engine {

class FencePage {
 public:
  // Reads `blocks` entries. All their fences but the first must begin with `prefix`. The error
  // holds only what is wrong, without the file's name.
  static Result<BlockBuffer> decode(FenceReader& entries, std::size_t blocks,
                                    std::string_view prefix);

  explicit FencePage(std::string_view bytes) : bytes_(bytes.data()), blocks_(word(0)) {}

  // As in Fences.
  std::size_t find(std::string_view key) const { return search(key, /*is_last=*/false); }
  std::size_t find_last(std::string_view key) const { return search(key, /*is_last=*/true); }
  std::size_t block_at(uint64_t offset) const;
  uint64_t offset(std::size_t block) const { return word(2 + block); }
  bool continues(std::size_t block) const { return (mark(block) & 1) != 0; }
  // Requires block > 0.
  std::string fence(std::size_t block) const { return std::string(prefix()).append(suffix(block)); }

 private:
  uint32_t word(std::size_t index) const { return load_fixed32(bytes_ + 4 * index); }
  uint32_t mark(std::size_t block) const { return word(3 + blocks_ + block); }
  std::string_view prefix() const { return {bytes_ + 4 * (3 + 2 * blocks_), word(1)}; }
  std::string_view suffix(std::size_t block) const {
    const char* const suffixes = prefix().data() + prefix().size();
    return {suffixes + (mark(block - 1) >> 1), suffixes + (mark(block) >> 1)};
  }
  std::size_t search(std::string_view key, bool is_last) const;

  const char* bytes_;
  std::size_t blocks_;
};

}  // namespace kvhost::engine
