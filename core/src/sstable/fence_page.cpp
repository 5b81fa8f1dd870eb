#include "sstable/fence_page.hpp"

#include "base/prefetch.hpp"
#include "format/key_head.hpp"

namespace kvhost::engine {
namespace {

// Returns the last of `blocks` for which `holds` is true. It must be true for a leading stretch,
// and counts as true for block 0.
template <typename Predicate>
std::size_t last_block_where(std::size_t blocks, const Predicate& holds) {
  std::size_t first = 0;
  while (blocks > 1) {
    const std::size_t half = blocks / 2;
    if (holds(first + half)) first += half;
    blocks -= half;
  }
  return first;
}

}  // namespace

Result<BlockBuffer> FencePage::decode(FenceReader& entries, std::size_t blocks,
                                      std::string_view prefix) {
  std::string page(4 * (3 + 2 * blocks), '\0');
  page.reserve(2 * page.size());
  const auto set_word = [&page](std::size_t index, uint64_t value) {
    store_fixed32(page.data() + 4 * index, static_cast<uint32_t>(value));
  };
  set_word(0, blocks);
  set_word(1, prefix.size());
  page.append(prefix);
  const std::size_t suffixes = page.size();
  uint64_t offset = 0;
  for (std::size_t block = 0; block < blocks; ++block) {
    if (std::string wrong = entries.next(); !wrong.empty()) {
      return Status(StatusCode::CORRUPTION, std::move(wrong));
    }
    if (block > 0) {
      if (!entries.fence().starts_with(prefix) ||
          page.size() + entries.fence().size() > INT32_MAX) {
        return Status(StatusCode::CORRUPTION, "a key does not belong to its page");
      }
      page.append(entries.fence(), prefix.size());
    }
    offset += entries.handle().size;
    set_word(3 + block, offset);
    set_word(3 + blocks + block, 2 * (page.size() - suffixes) + (entries.continues() ? 1 : 0));
  }
  if (std::string wrong = entries.check_end(); !wrong.empty()) {
    return Status(StatusCode::CORRUPTION, std::move(wrong));
  }
  BlockBuffer bytes(page.size());
  page.copy(bytes.data(), bytes.size());
  return bytes;
}

std::size_t FencePage::search(std::string_view key, bool is_last) const {
  // Each step of the search would otherwise wait for its own cache lines.
  constexpr std::size_t kLineBytes = 64;
  constexpr std::size_t kPrefetchedLines = 24;
  for (std::size_t line = 0; line < kPrefetchedLines; ++line) {
    prefetch_line(bytes_ + 4 * (3 + blocks_) + line * kLineBytes);
  }
  const int by_prefix = prefix().compare(key.substr(0, prefix().size()));
  if (by_prefix != 0) return by_prefix > 0 ? 0 : blocks_ - 1;
  key.remove_prefix(prefix().size());
  return last_block_where(blocks_, [&](std::size_t block) {
    const int order = compare_keys(suffix(block), key);
    return order < 0 || (order == 0 && (is_last || !continues(block)));
  });
}

std::size_t FencePage::block_at(uint64_t offset) const {
  return last_block_where(blocks_,
                          [&](std::size_t block) { return this->offset(block) <= offset; });
}

}  // namespace kvhost::engine
