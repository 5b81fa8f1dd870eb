#include "version/table_cache.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/size_text.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

std::string figures(const FileMetadata& metadata) {
  return std::to_string(metadata.bytes) + " bytes, " + count_text(metadata.entries, "record") +
         ", " + count_text(metadata.range_deletes, "range tombstone") + ", sequences " +
         std::to_string(metadata.min_sequence) + " to " + std::to_string(metadata.max_sequence);
}

uint64_t resident_share(const MemoryBudget& budget) { return budget.limit() / 3; }

// What a filter and fences take with the default options and keys of ordinary length.
uint64_t estimated_resident_bytes(const FileMetadata& file, uint64_t block_bytes) {
  constexpr uint64_t kBytesPerBlock = 56;
  const uint64_t blocks =
      std::min(file.entries, 1 + file.raw_bytes / std::max<uint64_t>(block_bytes, 1));
  return file.distinct_keys * 10 / 8 + blocks * kBytesPerBlock;
}

}  // namespace

TableCache::TableCache(FileSystem& files, std::string directory,
                       TableReader::Dependencies dependencies, std::size_t max_open_files)
    : descriptors_(std::make_shared<DescriptorPool>(files, max_open_files)),
      directory_(std::move(directory)),
      dependencies_(dependencies),
      pages_(dependencies.budget == nullptr) {}

void TableCache::follow_size(VersionSet& versions, uint64_t block_bytes) {
  const MutexLock lock(following_);
  const VersionPtr version = versions.current();
  uint64_t needed = 0;
  bool is_any_resident = false;
  bool is_any_paged = false;
  version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    needed += estimated_resident_bytes(file->metadata(), block_bytes);
    const TableReader* const table = file->reader_if_open();
    is_any_resident = is_any_resident || (table != nullptr && !table->is_paged());
    is_any_paged = is_any_paged || (table != nullptr && table->is_paged());
  });
  // Closed tables lose their cached blocks, so a tree at the limit must not switch back and forth.
  const uint64_t share = resident_share(*dependencies_.budget);
  const bool paged = pages_tables();
  const bool pages = needed > (paged ? share / 4 * 3 : share);
  pages_.store(pages, std::memory_order_relaxed);
  has_paged_one_ = is_any_paged && !paged;
  if (pages ? !is_any_resident : !paged) return;
  versions.close_tables([pages](const TableFile& file) {
    const TableReader* const table = file.reader_if_open();
    return table != nullptr && table->is_paged() != pages;
  });
}

// This limit holds where the estimate is too low, as with long keys. It is above the share, because
// the inputs of a merge are still open when its outputs are first read.
uint64_t TableCache::resident_allowance() const {
  if (pages_tables()) return 0;
  const MemoryBudget& budget = *dependencies_.budget;
  const uint64_t most = resident_share(budget) / 4 * 5;
  const uint64_t used =
      budget.used(MemoryCategory::kFilters) + budget.used(MemoryCategory::kFences);
  return most - std::min(most, used);
}

Result<const TableReader*> TableCache::open_slow(const TableFile& file) {
  const MutexLock lock(opening_[file.number() % opening_.size()]);
  if (const TableReader* opened = file.reader_if_open()) return opened;
  KVHOST_TRY_ASSIGN(file.owned_reader_, open(file.metadata()));
  if (file.owned_reader_->is_paged()) has_paged_one_ = true;
  file.reader_.store(file.owned_reader_.get(), std::memory_order_release);
  return file.reader_if_open();
}

Result<std::shared_ptr<TableReader>> TableCache::open(const FileMetadata& metadata) const {
  const std::string path = table_path(directory_, metadata.number);
  KVHOST_TRY_ASSIGN(auto file, descriptors_->open(path));
  TableReader::Dependencies dependencies = dependencies_;
  dependencies.max_resident_bytes = resident_allowance();
  KVHOST_TRY_ASSIGN(auto reader,
                    TableReader::open(std::move(file), path, dependencies, metadata.identity));
  const FileMetadata found =
      FileMetadata::of_table(metadata.number, reader->properties(), metadata.created_at_ms);
  if (found != metadata) {
    return Status(StatusCode::CORRUPTION,
                  path + ": the table does not match its description in the MANIFEST: expected " +
                      figures(metadata) + "; found " + figures(found));
  }
  return reader;
}

}  // namespace kvhost::engine
