#include "verify/table_sequence.hpp"

#include <utility>

#include "kvhost/assert.hpp"
#include "sstable/table_reader.hpp"

namespace kvhost::engine {
namespace {

class TableSequence final : public RecordIterator {
 public:
  TableSequence(FileSystem& files, std::vector<std::string> paths)
      : files_(files), paths_(std::move(paths)) {}

  void seek_to_first() override {
    next_path_ = 0;
    status_ = open_next_table();
  }
  void next() override {
    records_->next();
    if (records_->valid()) {
      current_ = &records_->record();
      return;
    }
    current_ = nullptr;
    status_ = records_->status();
    if (status_.is_ok()) status_ = open_next_table();
  }
  Status status() const override { return status_; }

  void seek_to_last() override { refuse(); }
  void seek(std::string_view /*key*/, SequenceNumber /*sequence*/) override { refuse(); }
  void seek_for_prev(std::string_view /*key*/, SequenceNumber /*sequence*/) override { refuse(); }
  void prev() override { refuse(); }

 private:
  static void refuse() { KVHOST_ASSERT(false, "a table sequence is read only from its start"); }

  // Skips the tables that hold only range tombstones.
  Status open_next_table() {
    constexpr std::size_t kReadaheadBytes = std::size_t{256} << 10;
    for (current_ = nullptr; current_ == nullptr;) {
      records_.reset();
      table_.reset();
      if (next_path_ == paths_.size()) break;
      const std::string& path = paths_[next_path_++];
      KVHOST_TRY_ASSIGN(auto file, files_.open_for_reading(path));
      KVHOST_TRY_ASSIGN(table_, TableReader::open(std::move(file), path, {}));
      records_ = table_->iterator({.fill_cache = false, .readahead_bytes = kReadaheadBytes});
      records_->seek_to_first();
      KVHOST_TRY(records_->status());
      if (records_->valid()) current_ = &records_->record();
    }
    return {};
  }

  FileSystem& files_;
  const std::vector<std::string> paths_;
  std::size_t next_path_ = 0;
  std::shared_ptr<TableReader> table_;
  std::unique_ptr<RecordIterator> records_;  // of table_
  Status status_;
};

}  // namespace

std::unique_ptr<RecordIterator> make_table_sequence(FileSystem& files,
                                                    std::vector<std::string> paths) {
  return std::make_unique<TableSequence>(files, std::move(paths));
}

}  // namespace kvhost::engine
