// RocksDB behind the face of kvbench, configured as its own documentation advises for this load.
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/slice.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <rocksdb/write_buffer_manager.h>

#include <chrono>
#include <cstdlib>
#include <thread>
#include <vector>

#include "database.hpp"
#include "peer_cursor.hpp"

namespace kvbench {
namespace {

void must(const rocksdb::Status& status, const char* what) {
  if (!status.ok()) give_up(std::string(what) + ": " + status.ToString());
}
rocksdb::Slice slice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
std::string_view view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

// The variants of engines.cpp.
bool is_set(const char* name) { return std::getenv(name) != nullptr; }

rocksdb::Options best_options(const Settings& settings) {
  rocksdb::BlockBasedTableOptions table;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10, false));
  table.whole_key_filtering = true;
  table.block_size = 4096;
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  if (is_set("KVBENCH_LRU")) {
    table.block_cache = rocksdb::NewLRUCache(settings.peer_cache_bytes());
  } else {
    // Since version 9, the cache finds the size of its entries by itself.
    table.block_cache = rocksdb::HyperClockCacheOptions(settings.peer_cache_bytes(),
                                                        ROCKSDB_MAJOR >= 9 ? 0 : 4096 + 64)
                            .MakeSharedCache();
  }
  table.cache_index_and_filter_blocks = false;  // resident
  table.prepopulate_block_cache =
      rocksdb::BlockBasedTableOptions::PrepopulateBlockCache::kFlushOnly;

  rocksdb::Options options;
  if (settings.has_one_budget) {
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
    table.cache_index_and_filter_blocks = true;
    table.pin_top_level_index_and_filter = true;
    table.pin_l0_filter_and_index_blocks_in_cache = true;
    // A size of 0 charges the memtables to the cache, and never flushes them early.
    options.write_buffer_manager =
        std::make_shared<rocksdb::WriteBufferManager>(0, table.block_cache);
  }
  options.create_if_missing = true;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.max_open_files = -1;
  options.write_buffer_size = settings.memtable_bytes;
  options.max_write_buffer_number = 4;
  options.level_compaction_dynamic_level_bytes = true;
  options.target_file_size_base = uint64_t{64} << 20;
  options.max_bytes_for_level_base = uint64_t{256} << 20;
  options.max_background_jobs = 2;
  options.max_subcompactions = 2;
  options.bytes_per_sync = uint64_t{1} << 20;
  // Its two stages help from two writers on; a single one only pays for them.
  options.enable_pipelined_write = settings.writers >= 2;
  options.enable_blob_files = is_set("KVBENCH_BLOBS");
  options.enable_blob_garbage_collection = options.enable_blob_files;
  options.min_blob_size = 1024;
  options.blob_cache = table.block_cache;
  options.blob_compression_type =
      settings.compress ? rocksdb::kLZ4Compression : rocksdb::kNoCompression;
  options.statistics = nullptr;
  options.compression = settings.compress ? rocksdb::kLZ4Compression : rocksdb::kNoCompression;
  return options;
}

class RocksdbDatabase final : public Database {
 public:
  explicit RocksdbDatabase(const Settings& settings) {
#if ROCKSDB_MAJOR >= 10
    must(rocksdb::DB::Open(best_options(settings), settings.directory, &db_), "open");
#else
    rocksdb::DB* opened = nullptr;
    must(rocksdb::DB::Open(best_options(settings), settings.directory, &opened), "open");
    db_.reset(opened);
#endif
    write_.sync = settings.sync;
    read_.verify_checksums = true;
  }
  ~RocksdbDatabase() override { must(db_->Close(), "close"); }

  void put(std::string_view key, std::string_view value) override {
    must(db_->Put(write_, slice(key), slice(value)), "put");
  }
  void erase(std::string_view key) override { must(db_->Delete(write_, slice(key)), "erase"); }
  bool get(std::string_view key, ValueVisitor& visitor) override {
    rocksdb::PinnableSlice value;
    const auto status = db_->Get(read_, db_->DefaultColumnFamily(), slice(key), &value);
    if (status.IsNotFound()) return false;
    must(status, "get");
    visitor.visit(0, view(value));
    return true;
  }
  void multi_get(std::span<const std::string_view> keys, ValueVisitor& visitor) override {
    std::vector<rocksdb::Slice> slices;
    slices.reserve(keys.size());
    for (const auto key : keys) slices.push_back(slice(key));
    std::vector<rocksdb::PinnableSlice> values(keys.size());
    std::vector<rocksdb::Status> statuses(keys.size());
    db_->MultiGet(read_, db_->DefaultColumnFamily(), slices.size(), slices.data(), values.data(),
                  statuses.data());
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (statuses[i].IsNotFound()) continue;
      must(statuses[i], "multi_get");
      visitor.visit(i, view(values[i]));
    }
  }
  std::unique_ptr<Cursor> cursor() override {
    return std::make_unique<PeerCursor<rocksdb::Iterator>>(db_->NewIterator(read_));
  }
  void settle() override {
    must(db_->Flush({}), "flush");
    // 7.8 has no call that waits.
    while (is_busy()) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  uint64_t table_bytes() override {
    uint64_t bytes = 0;
    db_->GetIntProperty("rocksdb.total-sst-files-size", &bytes);
    uint64_t blob_bytes = 0;
    db_->GetIntProperty("rocksdb.total-blob-file-size", &blob_bytes);
    return bytes + blob_bytes;
  }

 private:
  // A job that ends between two questions may make the next one due: that is asked for twice.
  bool is_busy() {
    for (const char* property : {"rocksdb.num-running-flushes", "rocksdb.compaction-pending",
                                 "rocksdb.num-running-compactions", "rocksdb.compaction-pending"}) {
      uint64_t due = 0;
      if (!db_->GetIntProperty(property, &due)) give_up(std::string("no property ") + property);
      if (due != 0) return true;
    }
    return false;
  }

  std::unique_ptr<rocksdb::DB> db_;
  rocksdb::WriteOptions write_;
  rocksdb::ReadOptions read_;
};

}  // namespace

std::unique_ptr<Database> open_database(const Settings& settings) {
  return std::make_unique<RocksdbDatabase>(settings);
}
std::string engine_name() {
  return "rocksdb " + std::to_string(ROCKSDB_MAJOR) + "." + std::to_string(ROCKSDB_MINOR) + "." +
         std::to_string(ROCKSDB_PATCH);
}

}  // namespace kvbench
