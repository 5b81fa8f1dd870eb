#include "verify/run_order.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "verify/table_sequence.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

namespace {

struct Source {
  std::size_t run = 0;  // place in the tree: smaller is newer
  std::unique_ptr<RecordIterator> records;
};

// A heap's order: the lowest key on top, of equal keys the newest run.
bool comes_later(const Source* a, const Source* b) {
  const int order = a->records->record().key.compare(b->records->record().key);
  return order != 0 ? order > 0 : a->run > b->run;
}

class OrderCheck {
 public:
  explicit OrderCheck(const Version& version) : version_(version) {}

  Status run(FileSystem& files, const std::string& directory) {
    KVHOST_TRY(open(files, directory));
    while (!heap_.empty()) {
      std::pop_heap(heap_.begin(), heap_.end(), comes_later);
      Source& source = *heap_.back();
      heap_.pop_back();
      KVHOST_TRY(pass_key(source));
      KVHOST_TRY(push(source));
    }
    return Status::ok();
  }

 private:
  Status open(FileSystem& files, const std::string& directory) {
    sources_.reserve(version_.runs().size());
    for (std::size_t run = 0; run < version_.runs().size(); ++run) {
      std::vector<std::string> paths;
      for (const TableFilePtr& file : version_.runs()[run]->files()) {
        paths.push_back(table_path(directory, file->number()));
      }
      sources_.push_back({run, make_table_sequence(files, std::move(paths))});
      sources_.back().records->seek_to_first();
      KVHOST_TRY(push(sources_.back()));
    }
    return Status::ok();
  }

  Status push(Source& source) {
    if (!source.records->valid()) return source.records->status();
    heap_.push_back(&source);
    std::push_heap(heap_.begin(), heap_.end(), comes_later);
    return Status::ok();
  }

  // The versions of one key in one run, newest first.
  Status pass_key(Source& source) {
    const Record& record = source.records->record();
    const bool is_same_key = has_key_ && record.key == key_;
    if (is_same_key && record.sequence >= oldest_) {
      return {
          StatusCode::CORRUPTION,
          "sorted runs are out of order: run " + std::to_string(version_.runs()[newer_run_]->id()) +
              " is listed as newer than run " + std::to_string(version_.runs()[source.run]->id()) +
              ", but holds an older version of a key: expected a sequence number below " +
              std::to_string(oldest_) + ", found " + std::to_string(record.sequence)};
    }
    key_.assign(record.key);
    has_key_ = true;
    newer_run_ = source.run;
    while (source.records->valid() && source.records->record().key == key_) {
      oldest_ = source.records->record().sequence;
      source.records->next();
    }
    return source.records->status();
  }

  const Version& version_;
  std::vector<Source> sources_;
  std::vector<Source*> heap_;
  std::string key_;
  bool has_key_ = false;
  SequenceNumber oldest_ = 0;
  std::size_t newer_run_ = 0;
};

}  // namespace

Status check_run_order(const Version& version, FileSystem& files, const std::string& directory) {
  return OrderCheck(version).run(files, directory);
}

}  // namespace kvhost::engine
