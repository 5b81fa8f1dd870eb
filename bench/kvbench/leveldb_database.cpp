// LevelDB behind the face of kvbench.
#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>

#include <chrono>
#include <cmath>
#include <sstream>
#include <thread>

#include "database.hpp"
#include "peer_cursor.hpp"

namespace kvbench {
namespace {

void must(const leveldb::Status& status, const char* what) {
  if (!status.ok()) give_up(std::string(what) + ": " + status.ToString());
}
leveldb::Slice slice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

class LeveldbDatabase final : public Database {
 public:
  explicit LeveldbDatabase(const Settings& settings)
      : cache_(leveldb::NewLRUCache(settings.peer_cache_bytes())),
        filter_(leveldb::NewBloomFilterPolicy(10)) {
    leveldb::Options options;
    options.create_if_missing = true;
    options.write_buffer_size = settings.memtable_bytes;
    options.block_cache = cache_.get();
    options.filter_policy = filter_.get();
    options.max_open_files = 10000;
    options.max_file_size = uint64_t{64} << 20;
    options.compression = leveldb::kNoCompression;
    if (settings.compress) give_up("LevelDB has no LZ4: this row is not comparable");
    leveldb::DB* opened = nullptr;
    must(leveldb::DB::Open(options, settings.directory, &opened), "open");
    db_.reset(opened);
    write_.sync = settings.sync;
    read_.verify_checksums = true;
  }

  void put(std::string_view key, std::string_view value) override {
    must(db_->Put(write_, slice(key), slice(value)), "put");
  }
  void erase(std::string_view key) override { must(db_->Delete(write_, slice(key)), "erase"); }
  bool get(std::string_view key, ValueVisitor& visitor) override {
    thread_local std::string value;
    const auto status = db_->Get(read_, slice(key), &value);
    if (status.IsNotFound()) return false;
    must(status, "get");
    visitor.visit(0, value);
    return true;
  }
  void multi_get(std::span<const std::string_view> keys, ValueVisitor& visitor) override {
    std::string value;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const auto status = db_->Get(read_, slice(keys[i]), &value);
      if (status.IsNotFound()) continue;
      must(status, "multi_get");
      visitor.visit(i, value);
    }
  }
  std::unique_ptr<Cursor> cursor() override {
    return std::make_unique<PeerCursor<leveldb::Iterator>>(db_->NewIterator(read_));
  }
  void settle() override {
    // Flushes, and finds no table to compact: no key is so high.
    const leveldb::Slice beyond("\xff");
    db_->CompactRange(&beyond, &beyond);
    while (is_compaction_due()) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  // All tables: the approximate size of the whole key range.
  uint64_t table_bytes() override {
    const leveldb::Range all(leveldb::Slice(), leveldb::Slice("\xff\xff\xff\xff", 4));
    uint64_t bytes = 0;
    db_->GetApproximateSizes(&all, 1, &bytes);
    return bytes;
  }

 private:
  // By its fixed rules: four tables in level 0, or more than 10^n MiB in level n.
  bool is_compaction_due() {
    std::string levels;
    if (!db_->GetProperty("leveldb.stats", &levels)) give_up("no property leveldb.stats");
    std::istringstream lines(levels);
    for (std::string line; std::getline(lines, line);) {
      int level = 0;
      int tables = 0;
      double mebibytes = 0;
      if (!(std::istringstream(line) >> level >> tables >> mebibytes)) continue;
      if (level == 0 ? tables >= 4 : mebibytes > std::pow(10, level)) return true;
    }
    return false;
  }

  std::unique_ptr<leveldb::Cache> cache_;
  std::unique_ptr<const leveldb::FilterPolicy> filter_;
  std::unique_ptr<leveldb::DB> db_;
  leveldb::WriteOptions write_;
  leveldb::ReadOptions read_;
};

}  // namespace

std::unique_ptr<Database> open_database(const Settings& settings) {
  return std::make_unique<LeveldbDatabase>(settings);
}
std::string engine_name() {
  return "leveldb " + std::to_string(leveldb::kMajorVersion) + "." +
         std::to_string(leveldb::kMinorVersion);
}

}  // namespace kvbench
