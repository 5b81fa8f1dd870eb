#include "profile.hpp"

#include <algorithm>
#include <iterator>
#include <stdexcept>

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
  return base;
}

Row synced(uint32_t threads, uint64_t operations) {
  Row made = with_threads(row("fillsync", "fillsync"), threads);
  made.sync = true;
  made.operations = operations;
  return made;
}

// 232 MB of data where 104 MiB of memory are. Memtables of the usual size would be all of that.
Row larger_than_memory(Row made) {
  made.name += "-large";
  made.cache_mb = 24;
  made.memtable_mb = 6;
  made.memory_limit_mb = 104;
  return made;
}

// A sustained fill begins with a burst: one run serves both rows.
Row burst_of_fill() {
  Row made = row("fillrandom", "fillsustained");
  made.is_burst = true;
  return made;
}

// The shipped defaults, except that only the row fillsync syncs its writes.
std::vector<Row> realistic_profile(uint64_t scale) {
  std::vector<Row> rows;
  for (const DataKind data : {DataKind::kJson, DataKind::kText}) {
    const bool is_json = data == DataKind::kJson;
    const auto add = [&](Row made, bool has_small_cache) {
      made.name +=
          std::string(has_small_cache ? "-smallcache" : "") + (is_json ? "-json" : "-text");
      made.data = data;
      made.lz4 = true;
      made.keys = scale * (is_json ? 1'500'000 : 300'000);
      made.value_bytes = is_json ? 64 : 800;
      // Readers get a cache that holds all of the data, or about a tenth of it.
      made.cache_mb =
          made.workload.starts_with("fill") ? 768 : std::max<uint64_t>(768, 400 * scale);
      if (has_small_cache) made.cache_mb = 24 * scale - 8;
      made.memtable_mb = has_small_cache ? 2 : 64;
      rows.push_back(made);
    };
    add(row("fillsustained", "fillsustained"), false);
    for (const bool has_small_cache : {false, true}) {
      add(steady("readrandom", 300'000), has_small_cache);
      add(steady("seek20", is_json ? 100'000 : 40'000), has_small_cache);
    }
    add(row("readseq", "readseq"), true);
    if (!is_json) continue;
    add(steady("ycsba", 400'000), false);
    add(steady("queue", 5000), false);
    add(synced(8, 16000), false);
  }
  return rows;
}

std::vector<Row> quick_profile() {
  return {row("fillseq", "fillseq"),
          burst_of_fill(),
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
          larger_than_memory(steady("readrandom", 50'000)),
          with_value(row("fillrandom", "fillrandom"), "-1k", 1024, 400'000),
          with_value(row("fillrandom", "fillrandom"), "-16k", 16384, 40'000)};
}

std::vector<Row> on_ten_million_keys() {
  std::vector<Row> rows;
  for (Row made : quick_profile()) {
    if (!made.sync && made.value_bytes == 100) {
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
  return rows;
}

std::vector<Row> further_rows() {
  std::vector<Row> rows = {row("overwrite-10m", "overwrite")};
  rows.back().keys = 10'000'000;
  rows.push_back(row("overwrite", "overwrite"));
  for (const Row& base : {row("fillrandom", "fillrandom"), steady("readrandom", 600'000)}) {
    for (const uint32_t threads : {4U, 8U}) rows.push_back(with_threads(base, threads));
    rows.push_back(with_value(base, "-16b", 16, 2'000'000));
  }
  const Row sustained = row("fillsustained", "fillsustained");
  rows.push_back(with_value(sustained, "-1k", 1024, 1'000'000));
  rows.push_back(with_value(steady("readrandom", 300'000), "-1k", 1024, 1'000'000));
  rows.push_back(with_value(sustained, "-16k", 16384, 100'000));
  rows.push_back(with_value(steady("readrandom", 50'000), "-16k", 16384, 100'000));
  rows.push_back(larger_than_memory(row("readseq", "readseq")));
  rows.push_back(larger_than_memory(steady("seek100", 3000)));
  rows.push_back(steady("seekreuse", 250'000));
  rows.push_back(steady("seekreuse10", 250'000));
  rows.push_back(steady("seekreuse100", 50'000));
  return rows;
}

}  // namespace

std::vector<Row> choose_rows(bool is_full, bool is_synthetic,
                             const std::vector<std::string>& only) {
  std::vector<Row> realistic = realistic_profile(is_full ? 10 : 1);
  if (!is_synthetic && only.empty()) return realistic;
  std::vector<Row> rows = is_full ? on_ten_million_keys() : quick_profile();
  if (is_full || !only.empty()) {
    for (const Row& further : further_rows()) rows.push_back(further);
  }
  if (only.empty()) return rows;
  if (!is_synthetic) rows.insert(rows.end(), realistic.begin(), realistic.end());
  std::vector<Row> chosen;
  for (const std::string& word : only) {
    const auto is_named = [&](const Row& one) { return one.name == word; };
    const auto runs_it = [&](const Row& one) { return one.workload == word; };
    if (const auto named = std::find_if(rows.begin(), rows.end(), is_named); named != rows.end()) {
      chosen.push_back(*named);
    } else if (std::any_of(rows.begin(), rows.end(), runs_it)) {
      std::copy_if(rows.begin(), rows.end(), std::back_inserter(chosen), runs_it);
    } else {
      throw std::invalid_argument(
          "--only " + word + ": no such row; --list and --synthetic --full --list list the rows");
    }
  }
  return chosen;
}

}  // namespace kvbench
