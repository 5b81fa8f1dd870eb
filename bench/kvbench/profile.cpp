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

Row with_threads(Row base, uint32_t threads) {
  base.name += "-" + std::to_string(threads) + "t";
  base.threads = threads;
  return base;
}

Row with_value(Row base, const char* suffix, uint64_t bytes, uint64_t keys) {
  base.name += suffix;
  base.value_bytes = bytes;
  base.keys = keys;
  return base;
}

Row synced(uint32_t threads, uint64_t operations) {
  Row made = with_threads(row("fillsync", "fillsync"), threads);
  made.sync = true;
  made.operations = operations;
  return made;
}

// 580 MB of data where 256 MB of memory are. Four memtables of the usual size would be all of that.
Row larger_than_memory() {
  Row made = row("readrandom-large", "readrandom");
  made.keys = 5'000'000;
  made.cache_mb = 64;
  made.memtable_mb = 16;
  made.memory_limit_mb = 256;
  made.operations = 50'000;
  return made;
}

}  // namespace

std::vector<Row> quick_profile() {
  return {row("fillseq", "fillseq"),
          row("fillrandom", "fillrandom"),
          row("fillsustained", "fillsustained"),
          row("overwritezipf", "overwritezipf"),
          synced(1, 4000),
          synced(2, 8000),
          synced(8, 16000),
          steady("readrandom", 500'000),
          with_threads(steady("readrandom", 500'000), 2),
          steady("readmissing", 2'000'000),
          steady("multiget", 500'000),
          row("readseq", "readseq"),
          row("readreverse", "readreverse"),
          steady("seek", 250'000),
          steady("seek10", 250'000),
          steady("seek100", 50'000),
          with_threads(steady("readwhilewriting", 500'000), 2),
          steady("ycsba", 1'000'000),
          steady("ycsbb", 500'000),
          steady("ycsbc", 500'000),
          steady("ycsbd", 500'000),
          steady("ycsbe", 100'000),
          steady("ycsbf", 1'000'000),
          row("deleterandom", "deleterandom"),
          row("scandeleted", "scandeleted"),
          with_threads(row("fillrandom", "fillrandom"), 2),
          larger_than_memory(),
          with_value(row("fillrandom", "fillrandom"), "-1k", 1024, 400'000),
          with_value(row("fillrandom", "fillrandom"), "-16k", 16384, 40'000)};
}

std::vector<Row> full_profile() {
  std::vector<Row> rows;
  for (Row made : quick_profile()) {
    if (made.value_bytes == 100 && !made.sync && made.memory_limit_mb == 0) {
      made.keys = 10'000'000;
      made.cache_mb = 2048;
    }
    if (made.value_bytes == 100) rows.push_back(made);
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
