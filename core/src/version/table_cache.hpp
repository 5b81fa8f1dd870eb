// Opens tables, once each: the reader stays with its TableFile for as long as that lives, so that a
// read that found its file pays for one atomic load.
//
// The filters and fences of all tables stay resident while they fit into a third of the budget.
// Beyond that, or without a budget, the tables are paged. Their descriptors come from one pool.
//
// Threads:   any.
// Lifetime:  borrows file system, block cache and budget; outlived by nothing it opened.
// Errors:    those of TableReader::open(), every time anew until it succeeds; CORRUPTION when the
//            table is not the one that the MANIFEST describes.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <string>

#include "base/mutex.hpp"
#include "file/descriptor_pool.hpp"
#include "kvhost/engine/file_system.hpp"
#include "sstable/table_reader.hpp"
#include "version/table_file.hpp"
#include "version/version_set.hpp"

namespace kvhost::engine {

class TableCache {
 public:
  // See DescriptorPool for `max_open_files`.
  TableCache(FileSystem& files, std::string directory, TableReader::Dependencies dependencies,
             std::size_t max_open_files = 0);

  // The reader lives as long as `file`.
  Result<const TableReader*> reader(const TableFile& file) {
    if (const TableReader* open = file.reader_if_open()) return open;
    return open_slow(file);
  }

  // Chooses between resident and paged tables for the current tree, and closes those that were
  // opened the other way by publishing a new Version. Requires a budget.
  void follow_size(VersionSet& versions, uint64_t block_bytes);
  bool pages_tables() const { return pages_.load(std::memory_order_relaxed); }
  // Also true if single tables were paged since the last follow_size() for lack of memory.
  bool has_paged_tables() const { return pages_tables() || has_paged_one_; }
  std::size_t open_files() const { return descriptors_->open_files(); }

 private:
  uint64_t resident_allowance() const;
  Result<const TableReader*> open_slow(const TableFile& file);
  Result<std::shared_ptr<TableReader>> open(const FileMetadata& metadata) const;

  const std::shared_ptr<DescriptorPool> descriptors_;
  const std::string directory_;
  const TableReader::Dependencies dependencies_;
  Mutex following_;
  std::atomic<bool> pages_;  // changed under following_
  std::atomic<bool> has_paged_one_{false};
  // By file number, so that one slow open does not hold up the others.
  std::array<Mutex, 16> opening_;
};

}  // namespace kvhost::engine
