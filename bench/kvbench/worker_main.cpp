// One measured run of one engine, as a process of its own; prints one JSON object.
//   kvbench_worker_ENGINE load|run WORKLOAD DIRECTORY [name=number…]
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>
#include <string>

#include "processor_time.hpp"
#include "workload.hpp"

namespace kvbench {

void give_up(const std::string& what) {
  std::fprintf(stderr, "kvbench (%s): %s\n", engine_name().c_str(), what.c_str());
  std::_Exit(1);
}

namespace {

using Numbers = std::map<std::string, uint64_t>;

uint64_t number(const Numbers& numbers, const char* name, uint64_t fallback) {
  const auto found = numbers.find(name);
  return found == numbers.end() ? fallback : found->second;
}

// The number after `label` in a file of /proc.
uint64_t process_figure(const char* path, const char* label) {
  std::ifstream file(path);
  for (std::string name; file >> name;) {
    uint64_t figure = 0;
    if (name == label && file >> figure) return figure;
  }
  return 0;
}

// Of this program alone: what getrusage() tells begins with the memory of the program that started
// it.
uint64_t peak_memory_bytes() { return process_figure("/proc/self/status", "VmHWM:") * 1024; }

// Bytes that the block device of `directory` has written, everything dirty included: what a process
// is charged for counts whole folios of the page cache. The machine does nothing else meanwhile.
uint64_t device_bytes_written(const std::string& directory) {
  const int file = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  struct stat status {};
  if (file < 0 || fstat(file, &status) != 0 || syncfs(file) != 0)
    give_up("cannot sync " + directory);
  close(file);
  std::ifstream counters("/sys/dev/block/" + std::to_string(major(status.st_dev)) + ":" +
                         std::to_string(minor(status.st_dev)) + "/stat");
  constexpr int kSectorsWritten = 7;
  uint64_t value = 0;
  for (int i = 0; i < kSectorsWritten; ++i) counters >> value;
  // Not every file system names a device.
  return counters ? value * 512 : process_figure("/proc/self/io", "write_bytes:");
}

// KVBENCH_MEMORY_GROUP is a control group whose limit holds from here on.
void join_memory_group() {
  const char* const group = std::getenv("KVBENCH_MEMORY_GROUP");
  if (group == nullptr) return;
  std::ofstream members(std::string(group) + "/cgroup.procs");
  if (!(members << 0 << std::flush)) give_up(std::string("cannot join ") + group);
}

// What has been used up to a moment.
struct Usage {
  double cpu_seconds = 0;
  uint64_t counted_bytes = 0;
  uint64_t read_bytes = 0;
  uint64_t written_bytes = 0;
};

Usage usage(Database& database, const std::string& directory) {
  return {cpu_seconds(), database.counted_bytes(), process_figure("/proc/self/io", "read_bytes:"),
          device_bytes_written(directory)};
}

double per(uint64_t bytes, uint64_t of) {
  return of == 0 ? 0 : static_cast<double>(bytes) / static_cast<double>(of);
}

boost::json::object report(const RunPlan& plan, const RunOutcome& outcome, const Usage& before,
                           const Usage& after, uint64_t table_bytes) {
  const double operations = static_cast<double>(outcome.operations);
  const uint64_t row_bytes = DataSet(plan.data, plan.value_bytes).record_bytes();
  // Otherwise a part of the data is in memtables.
  const bool is_at_rest = writers(plan) == 0 || counts_settling(plan.workload);
  boost::json::array windows;
  for (const auto count : outcome.latencies.windows()) windows.push_back(count);
  return {
      {"engine", engine_name()},
      {"workload", plan.workload},
      {"threads", plan.threads},
      {"keys", plan.keys},
      {"value_bytes", plan.value_bytes},
      {"operations", outcome.operations},
      {"seconds", outcome.seconds},
      {"ops_per_s", operations / outcome.seconds},
      {"burst_ops_per_s", operations / outcome.burst_seconds},
      {"writes_per_s", static_cast<double>(outcome.written) / outcome.seconds},
      {"p50_us", outcome.latencies.percentile_us(0.5)},
      {"p99_us", outcome.latencies.percentile_us(0.99)},
      {"p999_us", outcome.latencies.percentile_us(0.999)},
      {"longest_stall_ms", outcome.latencies.max_us() / 1e3},
      {"cpu_us_per_op", (after.cpu_seconds - before.cpu_seconds) * 1e6 / operations},
      {"peak_memory_bytes", peak_memory_bytes()},
      {"write_amp", per(after.written_bytes - before.written_bytes, outcome.written_bytes)},
      {"counted_write_amp", per(after.counted_bytes - before.counted_bytes, outcome.written_bytes)},
      {"read_amp", per(after.read_bytes - before.read_bytes, outcome.operations * row_bytes)},
      {"space_amp", is_at_rest ? per(table_bytes, live_keys(plan) * row_bytes) : 0},
      {"windows_100ms", windows}};
}

int main_of_worker(int argc, char** argv) {
  if (argc < 4) {
    std::cerr << "usage: " << argv[0] << " load|run WORKLOAD DIRECTORY [name=number...]\n";
    return 64;
  }
  Numbers numbers;
  for (int i = 4; i < argc; ++i) {
    const std::string word = argv[i];
    const auto equals = word.find('=');
    if (equals == std::string::npos) give_up("expected name=number, found " + word);
    numbers[word.substr(0, equals)] = std::strtoull(word.c_str() + equals + 1, nullptr, 10);
  }
  RunPlan plan;
  plan.workload = argv[2];
  if (!is_known(plan.workload)) give_up("no workload " + plan.workload);
  plan.keys = number(numbers, "keys", plan.keys);
  plan.operations = number(numbers, "operations", 0);
  plan.value_bytes = number(numbers, "value", plan.value_bytes);
  plan.data = static_cast<DataKind>(number(numbers, "data", 0));
  plan.threads = static_cast<uint32_t>(number(numbers, "threads", 1));
  plan.seed = number(numbers, "seed", 1);
  plan.checks_values = number(numbers, "check", 1) != 0;
  if (plan.value_bytes < 8) give_up("the value size must be at least 8 bytes");

  Settings settings;
  settings.directory = argv[3];
  settings.cache_bytes = number(numbers, "cache_mb", 512) << 20;
  settings.memtable_bytes = number(numbers, "memtable_mb", 64) << 20;
  settings.compress = number(numbers, "lz4", 0) != 0;
  settings.sync = number(numbers, "sync", 0) != 0;
  settings.writers = writers(plan);

  join_memory_group();
  const auto begun = std::chrono::steady_clock::now();
  const auto database = open_database(settings);
  const std::chrono::duration<double, std::milli> opening =
      std::chrono::steady_clock::now() - begun;
  if (std::string(argv[1]) == "load") {
    load(*database, plan);
    return 0;
  }
  if (!starts_empty(plan.workload) && number(numbers, "warm", 1) != 0) warm_up(*database, plan);
  prepare(*database, plan);
  const Usage before = usage(*database, settings.directory);
  const RunOutcome outcome = run(*database, plan);
  const Usage after = usage(*database, settings.directory);
  auto told = report(plan, outcome, before, after, database->table_bytes());
  const bool verifies = outcome.written != 0 && number(numbers, "verify", 0) != 0;
  told["scan_hash"] =
      std::to_string(outcome.scan_hash + (verifies ? content_hash(*database, plan) : 0));
  told["open_ms"] = opening.count();
  std::cout << boost::json::serialize(told) << "\n";
  return 0;
}

}  // namespace
}  // namespace kvbench

int main(int argc, char** argv) { return kvbench::main_of_worker(argc, argv); }
