// How should the runs of a scan or a compaction be merged: record by record through a binary heap,
// or by the merging iterator's batches? Both walk the same cached tables.
// Usage: bench_run_merge [DIRECTORY]   (default: the working directory; needs 128 MiB there); see
// docs/decisions/0008-read-path.md.
#include <unistd.h>

#include <cinttypes>
#include <queue>

#include "base/random.hpp"
#include "format/merging_iterator.hpp"
#include "sstable/table_builder.hpp"
#include "sstable/table_reader.hpp"
#include "turns.hpp"

namespace kvhost::engine::bench {
namespace {

constexpr uint64_t kRecords = 1'000'000;

using Tables = std::vector<std::shared_ptr<TableReader>>;

// The run of a record by a random number.
using Placement = std::function<uint64_t(uint64_t)>;

Result<std::shared_ptr<TableReader>> make_run(const std::string& path, BlockCache& cache,
                                              const Placement& run_of, uint64_t run) {
  FileSystem& files = posix_file_system();
  KVHOST_TRY_ASSIGN(auto written, files.create(path));
  KVHOST_TRY_ASSIGN(auto read, files.open_for_reading(path));
  KVHOST_TRY(files.remove(path));
  TableBuilder builder({}, std::move(written), path);
  const std::string value(100, 'v');
  Random random(1);
  for (uint64_t i = 1; i <= kRecords; ++i) {
    if (run_of(random.next()) != run) continue;
    char key[17];
    std::snprintf(key, sizeof key, "%016" PRIx64, UINT64_MAX / kRecords * i);
    KVHOST_TRY(builder.add({.key = key, .value = value, .sequence = i}));
  }
  KVHOST_TRY(builder.finish().status());
  return TableReader::open(std::move(read), path, {.cache = &cache});
}

std::vector<std::unique_ptr<RecordIterator>> iterators(const Tables& tables) {
  std::vector<std::unique_ptr<RecordIterator>> made;
  for (const auto& table : tables) made.push_back(table->iterator());
  return made;
}

uint64_t in_order(uint64_t sum, const Record& record) { return sum * 31 + record.sequence; }

uint64_t by_heap(const Tables& tables) {
  const auto is_later = [](const RecordIterator* one, const RecordIterator* other) {
    return compare_keys(one->record().key, other->record().key) > 0;
  };
  std::priority_queue<RecordIterator*, std::vector<RecordIterator*>, decltype(is_later)> heap;
  const auto sources = iterators(tables);
  for (const auto& source : sources) {
    source->seek_to_first();
    heap.push(source.get());
  }
  uint64_t sum = 0;
  while (!heap.empty()) {
    RecordIterator* const first = heap.top();
    heap.pop();
    do {
      sum = in_order(sum, first->record());
      first->next();
    } while (first->valid() && (heap.empty() || !is_later(first, heap.top())));
    if (first->valid()) heap.push(first);
  }
  return sum;
}

uint64_t by_batches(const Tables& tables) {
  const auto merged = make_merging_iterator(iterators(tables));
  merged->seek_to_first();
  uint64_t sum = 0;
  for (auto batch = merged->current(); !batch.empty(); batch = merged->next_batch()) {
    for (const Record& record : batch) sum = in_order(sum, record);
  }
  return sum;
}

Status experiment(const std::string& path, const char* title, uint64_t runs,
                  const Placement& run_of) {
  BlockCache cache(uint64_t{512} << 20);
  Tables tables;
  for (uint64_t run = 0; run < runs; ++run) {
    KVHOST_TRY_ASSIGN(auto table, make_run(path, cache, run_of, run));
    tables.push_back(std::move(table));
  }
  compare_in_turns(title, kRecords, {"heap", [&] { return by_heap(tables); }},
                   {"batches", [&] { return by_batches(tables); }});
  return Status::ok();
}

Status experiments(const std::string& directory) {
  const std::string path = directory + "/run-merge-" + std::to_string(::getpid());
  KVHOST_TRY(experiment(path, "3 runs of one size", 3, [](uint64_t n) { return n % 3; }));
  KVHOST_TRY(experiment(path, "8 runs of one size", 8, [](uint64_t n) { return n % 8; }));
  return experiment(path, "3 levels, 90 : 9 : 1", 3,
                    [](uint64_t n) { return uint64_t{n % 10 == 0} + uint64_t{n % 100 == 0}; });
}

}  // namespace
}  // namespace kvhost::engine::bench

int main(int argc, char** argv) {
  const kvhost::Status done = kvhost::engine::bench::experiments(argc > 1 ? argv[1] : ".");
  if (!done.is_ok()) std::fprintf(stderr, "%s\n", done.to_string().c_str());
  return done.is_ok() ? 0 : 1;
}
