#include "calibration.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <numeric>
#include <random>
#include <thread>
#include <vector>

#include "sample_statistics.hpp"

namespace kvbench {
namespace {

using SteadyClock = std::chrono::steady_clock;

double seconds_since(SteadyClock::time_point begun) {
  return std::chrono::duration<double>(SteadyClock::now() - begun).count();
}

std::string processor_name() {
  std::ifstream file("/proc/cpuinfo");
  for (std::string line; std::getline(file, line);) {
    if (line.rfind("model name", 0) == 0) return line.substr(line.find(':') + 2);
  }
  return "unknown";
}

// Follows one random cycle through 256 MiB.
double measure_dram_miss_ns() {
  constexpr std::size_t kSlots = std::size_t{1} << 22;
  struct Line {
    uint64_t next;
    uint64_t padding[7];
  };
  // In huge pages: the limit is what the machine can do at best.
  const std::unique_ptr<Line[], decltype(&std::free)> lines(
      static_cast<Line*>(std::aligned_alloc(std::size_t{2} << 20, kSlots * sizeof(Line))),
      &std::free);
  madvise(lines.get(), kSlots * sizeof(Line), MADV_HUGEPAGE);
  std::vector<uint64_t> order(kSlots);
  std::iota(order.begin(), order.end(), 0);
  std::shuffle(order.begin(), order.end(), std::mt19937_64(3));
  for (std::size_t i = 0; i < kSlots; ++i) lines[order[i]].next = order[(i + 1) % kSlots];
  constexpr int kSteps = 2'000'000;
  uint64_t at = 0;
  const auto begun = SteadyClock::now();
  for (int i = 0; i < kSteps; ++i) at = lines[at].next;
  const double taken = seconds_since(begun);
  // The end of the walk is used, or the walk could be left out.
  return taken * 1e9 / kSteps + (at == kSlots ? 1 : 0);
}

double measure_memory_bytes_per_s() {
  std::vector<uint64_t> words(std::size_t{1} << 25, 1);
  double best = 0;
  for (int round = 0; round < 3; ++round) {
    const auto begun = SteadyClock::now();
    const uint64_t sum = std::accumulate(words.begin(), words.end(), uint64_t{0});
    const double taken = seconds_since(begun);
    if (sum != words.size()) return 0;
    best = std::max(best, static_cast<double>(words.size() * 8) / taken);
  }
  return best;
}

double measure_device_read_us(const std::string& path, std::size_t file_bytes) {
  const int file = open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC);
  if (file < 0) return 0;
  alignas(4096) char page[4096];
  std::mt19937_64 random(5);
  std::vector<double> reads;
  for (int i = 0; i < 1000; ++i) {
    const auto offset = static_cast<off_t>(random() % (file_bytes / sizeof page) * sizeof page);
    const auto begun = SteadyClock::now();
    if (pread(file, page, sizeof page, offset) < 0) break;
    reads.push_back(seconds_since(begun) * 1e6);
  }
  close(file);
  return median(reads);
}

void measure_file(const std::string& directory, Machine& machine) {
  const std::string path = directory + "/calibration";
  const int file = open(path.c_str(), O_CREAT | O_RDWR | O_TRUNC | O_CLOEXEC, 0600);
  if (file < 0) return;
  const std::string block(std::size_t{1} << 20, 'x');
  constexpr int kBlocks = 256;
  auto begun = SteadyClock::now();
  for (int i = 0; i < kBlocks; ++i) {
    if (write(file, block.data(), block.size()) < 0) break;
  }
  fdatasync(file);
  machine.device_bytes_per_s = static_cast<double>(block.size()) * kBlocks / seconds_since(begun);
  machine.device_read_us = measure_device_read_us(path, block.size() * kBlocks);

  constexpr int kWrites = 20000;
  begun = SteadyClock::now();
  for (int i = 0; i < kWrites; ++i) {
    if (pwrite(file, block.data(), 130, off_t{i} * 130) < 0) break;
  }
  machine.small_write_ns = seconds_since(begun) * 1e9 / kWrites;

  std::vector<double> syncs;
  for (int i = 0; i < 200; ++i) {
    begun = SteadyClock::now();
    if (pwrite(file, block.data(), 130, off_t{i} * 130) < 0) break;
    fdatasync(file);
    syncs.push_back(seconds_since(begun) * 1e6);
  }
  machine.sync_us = median(syncs);
  close(file);
  unlink(path.c_str());
}

}  // namespace

Machine calibrate(const std::string& directory) {
  Machine machine;
  machine.processor = processor_name();
  machine.cores = std::max(std::thread::hardware_concurrency(), 1U);
  machine.dram_miss_ns = measure_dram_miss_ns();
  machine.memory_bytes_per_s = measure_memory_bytes_per_s();
  measure_file(directory, machine);
  return machine;
}

double limit_ops_per_s(const Machine& machine, const Row& row, double write_amp) {
  const std::string& work = row.workload;
  const bool deletes = work == "deleterandom";
  const double row_bytes = static_cast<double>((deletes ? 0 : row.value_bytes) + 16);
  const double miss = machine.dram_miss_ns * 1e-9;
  const double copy = row_bytes / machine.memory_bytes_per_s;
  // Of readwhilewriting only the one reader's operations count.
  const double cores = work == "readwhilewriting" ? 1 : std::min(row.threads, machine.cores);
  if (row.sync) return row.threads / (machine.sync_us * 1e-6);
  if (deletes || work.starts_with("fill") || work.starts_with("overwrite")) {
    const bool is_burst = row.is_burst || work == "fillseq" || work == "fillrandom";
    const double written = row_bytes * (is_burst ? 1 : std::max(write_amp, 1.0));
    return std::min(cores / (copy + 30e-9 + 2 * miss), machine.device_bytes_per_s / written);
  }
  if (row.memory_limit_mb != 0) {
    if (work == "readseq") return machine.device_bytes_per_s / row_bytes;
    const double in_memory = static_cast<double>(row.memory_limit_mb << 20) /
                             (static_cast<double>(row.keys) * row_bytes);
    return row.threads / (3 * miss + std::max(1 - in_memory, 0.0) * machine.device_read_us * 1e-6);
  }
  if (work == "readmissing" || work == "multiget") return cores / (miss + 60e-9);
  if (work == "readseq" || work == "readreverse" || work == "scandeleted") return 1 / copy;
  double rows = work == "ycsbe" ? 50 : 1;
  if (work.ends_with("10")) rows = 11;
  if (work.ends_with("100")) rows = 101;
  return cores / (3 * miss + rows * copy);
}

}  // namespace kvbench
