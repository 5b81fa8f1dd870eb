#include "profile.hpp"

namespace kvbench {
namespace {

Row row(const char* name, const char* workload) {
  Row made;
  made.name = name;
  made.workload = workload;
  return made;
}

// A row whose speed does not depend on how long it runs takes so many operations, however many keys
// there are.
Row steady(const char* workload, uint64_t operations) {
  Row made = row(workload, workload);
  made.operations = operations;
  return made;
}

// With half the keys, for the quick profile to stay quick.
Row halved(const char* workload) {
  Row made = row(workload, workload);
  made.keys /= 2;
  return made;
}

Row with_threads(Row base, uint32_t threads) {
  base.name += "-" + std::to_string(threads) + "t";
  base.threads = threads;
  return base;
}

Row with_value(Row base, const char* suffix, uint64_t bytes, uint64_t keys) {
  base.name += suffix;
  base.value_bytes = bytes;
  base.keys = keys;
  base.is_bound_by_device = bytes > 4096;
  return base;
}

Row synced(uint32_t threads, uint64_t operations) {
  Row made = with_threads(row("fillsync", "fillsync"), threads);
  made.sync = true;
  made.operations = operations;
  return made;
}

// 232 MB of data where 104 MiB of memory are. Memtables of the usual size would be all of that.
Row larger_than_memory() {
  Row made = row("readrandom-large", "readrandom");
  made.cache_mb = 24;
  made.memtable_mb = 6;
  made.memory_limit_mb = 104;
  made.operations = 50'000;
  made.is_bound_by_device = true;
  return made;
}

}  // namespace

std::vector<Row> quick_profile() {
  return {row("fillseq", "fillseq"),
          halved("fillrandom"),
          row("fillsustained", "fillsustained"),
          row("overwritezipf", "overwritezipf"),
          synced(1, 4000),
          synced(2, 8000),
          synced(8, 16000),
          steady("readrandom", 300'000),
          with_threads(steady("readrandom", 300'000), 2),
          steady("readmissing", 2'000'000),
          steady("multiget", 300'000),
          row("readseq", "readseq"),
          row("readreverse", "readreverse"),
          steady("seek", 250'000),
          steady("seek10", 250'000),
          steady("seek100", 50'000),
          with_threads(steady("readwhilewriting", 500'000), 2),
          steady("ycsba", 500'000),
          steady("ycsbb", 300'000),
          steady("ycsbc", 300'000),
          steady("ycsbd", 300'000),
          steady("ycsbe", 100'000),
          steady("ycsbf", 500'000),
          row("deleterandom", "deleterandom"),
          halved("scandeleted"),
          with_threads(halved("fillrandom"), 2),
          larger_than_memory(),
          with_value(row("fillrandom", "fillrandom"), "-1k", 1024, 400'000),
          with_value(row("fillrandom", "fillrandom"), "-16k", 16384, 40'000)};
}

std::vector<Row> full_profile() {
  std::vector<Row> rows;
  for (Row made : quick_profile()) {
    if (made.value_bytes != 100) continue;
    if (!made.sync) {
      made.keys = 10'000'000;
      // Those that write much go on for long enough to meet flushes and merges.
      const bool writes_much = made.workload == "ycsba" || made.workload == "ycsbf" ||
                               made.workload == "readwhilewriting";
      made.operations *= writes_much ? 6 : 2;
      made.cache_mb *= 4;
      made.memory_limit_mb *= 4;
    }
    rows.push_back(made);
  }
  for (const char* workload : {"fillrandom", "readrandom"}) {
    for (const uint32_t threads : {4U, 8U}) {
      rows.push_back(with_threads(row(workload, workload), threads));
    }
    rows.push_back(with_value(row(workload, workload), "-16b", 16, 2'000'000));
    rows.push_back(with_value(row(workload, workload), "-1k", 1024, 1'000'000));
    rows.push_back(with_value(row(workload, workload), "-16k", 16384, 100'000));
  }
  rows.push_back(steady("seekreuse", 250'000));
  Row large = row("overwrite-10m", "overwrite");
  large.keys = 10'000'000;
  rows.push_back(large);
  return rows;
}

}  // namespace kvbench
