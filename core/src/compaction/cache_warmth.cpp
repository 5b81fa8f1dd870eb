#include "compaction/cache_warmth.hpp"

#include <algorithm>

namespace kvhost::engine {
namespace {

void warm_up(const TableReader& table, JobControl& control) {
  for (std::size_t block = 0; block < table.blocks(); ++block) {
    if (!control.at_block_border().is_ok() || !table.keep_in_cache(block)) return;
  }
}

}  // namespace

bool is_any_warm(std::span<const TableFilePtr> files) {
  return std::any_of(files.begin(), files.end(), [](const TableFilePtr& file) {
    const TableReader* const table = file->reader_if_open();
    if (table == nullptr) return false;
    const CachedBlocks cached = table->cached_blocks();
    return cached.all > table->blocks() / 2 && cached.referenced > 0;
  });
}

void warm_up(const Version& version, std::span<const uint64_t> tables, TableCache& readers,
             JobControl& control) {
  version.for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    if (std::find(tables.begin(), tables.end(), file->number()) == tables.end()) return;
    if (const auto table = readers.reader(*file)) warm_up(**table, control);
  });
}

}  // namespace kvhost::engine
