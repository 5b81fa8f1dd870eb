// Measures one engine with far more data than memory, and prints the figures as JSON.
//
// usage: kvbench_scale_ENGINE load|read|open TEXT DIRECTORY GB [SECONDS]
//
// `load` fills an empty directory and then reads it in phases of SECONDS each. `read` runs only
// those phases, and `open` times the open and 1,000 gets. Both need the TEXT and GB of the load.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "database.hpp"
#include "generator.hpp"

namespace kvbench {

void give_up(const std::string& what) {
  std::cerr << engine_name() << ": " << what << '\n';
  std::_Exit(1);
}

namespace {

using Clock = std::chrono::steady_clock;
using Figures = std::map<std::string, double>;

constexpr uint64_t kMemoryBytes = uint64_t{128} << 20;
constexpr std::size_t kMaxTextBytes = std::size_t{8} << 20;
constexpr std::size_t kValueBytes = 1024;
constexpr double kRecordBytes = 16 + kValueBytes;
// Each hot key brings a block of about 4 KiB into the cache.
constexpr uint64_t kHotKeys = kMemoryBytes / 3 / 4096;
constexpr int kScanRows = 20;

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

void announce(const char* phase) { std::cerr << engine_name() << ": " << phase << '\n'; }

// A value is a piece of the text, chosen by the key's number. Odd numbers are overwritten once.
class Records {
 public:
  Records(const std::string& path, uint64_t count) : text_(kMaxTextBytes, '\0'), count_(count) {
    std::ifstream file(path, std::ios::binary);
    text_.resize(static_cast<std::size_t>(file.read(text_.data(), kMaxTextBytes).gcount()));
    if (text_.size() <= kValueBytes) give_up("cannot read more than 1 KiB of text from " + path);
  }
  uint64_t count() const { return count_; }
  static uint64_t number(uint64_t index) { return key_number(index, false); }
  static uint64_t last_version(uint64_t number) { return number % 2; }
  std::string_view value(uint64_t number, uint64_t version) const {
    return {text_.data() + scramble(number + version) % (text_.size() - kValueBytes), kValueBytes};
  }

 private:
  std::string text_;
  uint64_t count_;
};

// Reads records, and ends the process if a result is wrong.
class Reader final : ValueVisitor {
 public:
  Reader(Database& database, const Records& records) : database_(database), records_(records) {}

  void get(uint64_t index) {
    number_ = Records::number(index);
    if (!database_.get(Key(number_).view(), *this)) fail("a get did not find");
  }
  void seek(uint64_t index) {
    number_ = Records::number(index);
    const Key first(number_);
    const auto cursor = database_.cursor();
    cursor->seek(first.view());
    if (!cursor->valid() || cursor->key() != first.view()) fail("a seek did not find");
    visit(0, cursor->value());
    for (int row = 1; row < kScanRows; ++row) {
      cursor->next();
      if (!cursor->valid()) break;
      const uint64_t next = cursor->key().size() == 16 ? Key::number_of(cursor->key()) : 0;
      if (next <= number_) fail("a wrong key follows");
      number_ = next;
      visit(0, cursor->value());
    }
  }

 private:
  // Comparing every byte of every value would add the driver's cache misses to each cached read.
  void visit(std::size_t /*index*/, std::string_view value) override {
    const auto expected = records_.value(number_, Records::last_version(number_));
    const std::size_t compared = visits_++ % 16 == 0 ? kValueBytes : 32;
    if (value.size() != kValueBytes || !value.starts_with(expected.substr(0, compared))) {
      fail("wrong value for");
    }
  }
  [[noreturn]] void fail(const std::string& what) const {
    give_up(what + " the key " + std::string(Key(number_).view()));
  }

  Database& database_;
  const Records& records_;
  uint64_t number_ = 0;
  uint64_t visits_ = 0;
};

void measure_writes(Database& database, const Records& records, Figures& figures) {
  const auto start = Clock::now();
  double writes = 0;
  double slowest_seconds = 0;
  for (const uint64_t version : {0, 1}) {
    announce(version == 0 ? "writing" : "overwriting");
    for (uint64_t index = 0; index < records.count(); ++index) {
      const uint64_t number = Records::number(index);
      if (version > Records::last_version(number)) continue;
      const auto before = Clock::now();
      database.put(Key(number).view(), records.value(number, version));
      slowest_seconds = std::max(slowest_seconds, seconds_since(before));
      ++writes;
    }
  }
  announce("waiting for compaction");
  database.settle();
  figures["writes"] = writes / seconds_since(start);
  figures["slowest_write_ms"] = slowest_seconds * 1000;
  figures["table_bytes"] = static_cast<double>(database.table_bytes());
}

template <typename Read>
double reads_per_second(const char* phase, double seconds, Read read) {
  constexpr int kReadsPerClockCall = 64;
  announce(phase);
  const auto start = Clock::now();
  double reads = 0;
  do {
    for (int i = 0; i < kReadsPerClockCall; ++i) read();
    reads += kReadsPerClockCall;
  } while (seconds_since(start) < seconds);
  return reads / seconds_since(start);
}

void measure_reads(Reader& reader, uint64_t count, double seconds, Figures& figures) {
  // The hot keys are spread over the order of the writes, and so over all levels.
  const uint64_t hot_keys = std::min(kHotKeys, count);
  const auto get_hot = [&](uint64_t rank) { reader.get(rank * count / hot_keys); };
  announce("warming the hot set");
  // A cache may admit or protect a block only after several reads.
  for (uint64_t i = 0; i < 4 * hot_keys; ++i) get_hot(i % hot_keys);
  Chooser hot(hot_keys, false, 1);
  Chooser any(count, false, 2);
  figures["hot_gets"] = reads_per_second("hot gets", seconds, [&] { get_hot(hot.next()); });
  figures["gets"] = reads_per_second("uniform gets", seconds, [&] { reader.get(any.next()); });
  figures["seeks"] = reads_per_second("seeks", seconds, [&] { reader.seek(any.next()); });
}

// getrusage() would include the peak of the process that started this one.
double peak_memory_mib() {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("VmHWM:")) return std::stod(line.substr(6)) / 1024;
  }
  give_up("/proc/self/status has no VmHWM");
}

Figures measure(const std::string& mode, const std::string& directory, const Records& records,
                double seconds) {
  // Four memtables are the whole budget, so the cache has only what they leave.
  const Settings settings{.directory = directory,
                          .cache_bytes = 0,
                          .memtable_bytes = kMemoryBytes / 4,
                          .compress = true,
                          .has_one_budget = true};
  Figures figures;
  announce("opening");
  const auto start = Clock::now();
  const auto database = open_database(settings);
  Reader reader(*database, records);
  if (mode == "open") {
    Chooser any(records.count(), false, 3);
    for (int i = 0; i < 1000; ++i) reader.get(any.next());
    figures["open_ms"] = seconds_since(start) * 1000;
    return figures;
  }
  if (mode == "load") measure_writes(*database, records, figures);
  measure_reads(reader, records.count(), seconds, figures);
  return figures;
}

}  // namespace
}  // namespace kvbench

int main(int argc, char** argv) {
  std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() == 4) arguments.emplace_back("3");
  if (arguments.size() != 5 ||
      (arguments[0] != "load" && arguments[0] != "read" && arguments[0] != "open")) {
    kvbench::give_up("expected the arguments load|read|open TEXT DIRECTORY GB [SECONDS]");
  }
  const double count = std::strtod(arguments[3].c_str(), nullptr) * 1e9 / kvbench::kRecordBytes;
  const double seconds = std::strtod(arguments[4].c_str(), nullptr);
  if (!(count >= 1 && count < 1e12 && seconds > 0)) {
    kvbench::give_up("GB and SECONDS must be positive numbers");
  }
  if (arguments[0] == "load" && std::filesystem::exists(arguments[2]) &&
      !std::filesystem::is_empty(arguments[2])) {
    kvbench::give_up("cannot load into " + arguments[2] + ", which is not empty");
  }
  const kvbench::Records records(arguments[1], static_cast<uint64_t>(count));
  const auto figures = kvbench::measure(arguments[0], arguments[2], records, seconds);
  std::cout << std::fixed << '{';
  for (const auto& [name, figure] : figures) std::cout << '"' << name << "\":" << figure << ',';
  std::cout << R"("memory_mib":)" << kvbench::peak_memory_mib() << "}\n";
  return 0;
}
