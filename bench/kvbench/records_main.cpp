// Loads real records into one engine and prints the size of its tables, as JSON. With MEMORY_MIB,
// it reads the records of an earlier load instead, and prints the reads per second.
//
// usage: kvbench_records_ENGINE INDEX DIRECTORY packages|fields [MEMORY_MIB]
//
// With `packages`, each paragraph of Debian's package index is a value under the package's name.
// With `fields`, each of its lines is a value under PACKAGE/FIELD.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "database.hpp"

namespace kvbench {

void give_up(const std::string& what) {
  std::cerr << engine_name() << ": " << what << '\n';
  std::_Exit(1);
}

namespace {

using Records = std::vector<std::pair<std::string, std::string>>;  // in key order

constexpr std::size_t kScanRows = 20;

Records read_records(std::istream& in, bool by_field) {
  std::map<std::string, std::string> records;
  std::string package;
  for (std::string line; std::getline(in, line);) {
    const std::size_t colon = line.find(": ");
    if (line.empty() || line[0] == ' ' || colon == std::string::npos) continue;
    if (line.starts_with("Package: ")) package = line.substr(colon + 2);
    if (by_field) {
      records[package + "/" + line.substr(0, colon)] = line.substr(colon + 2);
    } else {
      (records[package] += line) += '\n';
    }
  }
  return {records.begin(), records.end()};
}

// A read with its expected result. They are prepared in order, so the driver has no cache misses.
struct Probe {
  std::string key;
  uint64_t digest = 0;
};

// Comparing all bytes would take longer than a cached read.
struct Digest final : ValueVisitor {
  void visit(std::size_t /*index*/, std::string_view value) override {
    sum = sum * 31 + value.size() + (value.empty() ? 0 : static_cast<uint8_t>(value[0]));
  }
  uint64_t sum = 0;
};

template <typename Read>
double reads_per_second(const Records& records, std::size_t count, std::size_t rows, Read read) {
  std::mt19937_64 random(count);
  std::vector<Probe> probes(count);
  for (Probe& probe : probes) {
    const std::size_t first = random() % records.size();
    Digest expected;
    for (std::size_t i = first; i < std::min(first + rows, records.size()); ++i) {
      expected.visit(0, records[i].second);
    }
    probe = {records[first].first, expected.sum};
  }
  const auto start = std::chrono::steady_clock::now();
  for (const Probe& probe : probes) {
    Digest found;
    read(probe.key, found);
    if (found.sum != probe.digest) give_up("wrong result for the key " + probe.key);
  }
  const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
  return static_cast<double>(count) / time.count();
}

void measure_reads(Database& database, const Records& records) {
  const auto get = [&](std::string_view key, Digest& found) { database.get(key, found); };
  const auto scan = [&](std::string_view key, Digest& found) {
    const auto cursor = database.cursor();
    cursor->seek(key);
    for (std::size_t row = 1; cursor->valid(); ++row, cursor->next()) {
      found.visit(0, cursor->value());
      if (row == kScanRows) break;
    }
  };
  reads_per_second(records, 100'000, 1, get);  // fills the cache
  std::cout << R"({"get":)" << reads_per_second(records, 200'000, 1, get) << R"(,"seek20":)"
            << reads_per_second(records, 50'000, kScanRows, scan) << "}\n";
}

}  // namespace
}  // namespace kvbench

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  const bool is_load = arguments.size() == 3;
  if ((!is_load && arguments.size() != 4) ||
      (arguments[2] != "packages" && arguments[2] != "fields")) {
    kvbench::give_up("expected the arguments INDEX DIRECTORY packages|fields [MEMORY_MIB]");
  }
  std::ifstream index(arguments[0]);
  const auto records = kvbench::read_records(index, arguments[2] == "fields");
  if (records.empty()) kvbench::give_up(arguments[0] + " has no records; run apt-get update");
  kvbench::Settings settings;
  settings.directory = arguments[1];
  settings.compress = true;
  if (!is_load) {
    settings.writers = 0;
    settings.memtable_bytes = 1 << 20;
    settings.cache_bytes = (std::stoull(arguments[3]) << 20) - 4 * settings.memtable_bytes;
    kvbench::measure_reads(*kvbench::open_database(settings), records);
    return 0;
  }
  const auto database = kvbench::open_database(settings);
  for (const auto& [key, value] : records) database->put(key, value);
  database->settle();
  std::cout << R"({"table_bytes":)" << database->table_bytes() << "}\n";
  return 0;
}
