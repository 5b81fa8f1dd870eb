// Measures reads of one key while the history keeps more and more of its versions.
//
// usage: bench_hot_key DIRECTORY
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/mapped_writes.hpp"

namespace {

namespace engine = kvhost::engine;

void check(const kvhost::Status& status) {
  if (status.is_ok()) return;
  std::cerr << status.to_string() << '\n';
  std::_Exit(1);
}

void put(engine::Engine& database, std::string_view key) {
  engine::WriteBatch batch;
  batch.put(0, key, std::string(100, 'v'));
  check(database.write({}, batch).status());
}

template <typename Read>
int64_t nanoseconds_for(int count, const Read& read) {
  const auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < count; ++i) read(i);
  return std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count() / count;
}

void measure(engine::Engine& database, uint64_t versions, const char* place) {
  const auto get = [&](int) { check(database.get({}, 0, "hot").status()); };
  const auto scan = [&](int) {
    const auto rows = database.iterator({}, {});
    check(rows.status());
    for ((*rows)->seek_to_first(); (*rows)->valid();) (*rows)->next();
  };
  const auto get_past = [&](int i) {
    const uint64_t version = 3 + static_cast<uint64_t>(i) * 7919 % versions;
    const auto past = database.snapshot_at(kvhost::Moment::of_version(version));
    check(past.status());
    check(database.get({past->get()}, 0, "hot").status());
  };
  std::cout << "| " << versions << " | " << place << " | " << nanoseconds_for(200'000, get) << " | "
            << nanoseconds_for(20'000, scan) << " | " << nanoseconds_for(2000, get_past) << " |\n";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) check({kvhost::StatusCode::INVALID_ARGUMENT, "expected a new directory"});
  engine::Options options;
  options.wal_sync = engine::WalSync::kNever;
  options.history_retention = std::chrono::hours(1);
  std::cout << "| versions | in | get, ns | scan of three keys, ns | get of the past, ns |\n";
  for (const uint64_t versions : {1, 1000, 1'000'000}) {
    engine::enable_mapped_writes();
    auto opened = engine::Engine::open(argv[1] + ("/" + std::to_string(versions)), options, {});
    check(opened.status());
    engine::Engine& database = **opened;
    put(database, "before");
    put(database, "next");
    for (uint64_t i = 0; i < versions; ++i) put(database, "hot");
    check(database.wait_until_idle());
    measure(database, versions, "the memtable");
    check(database.compact(std::nullopt));
    measure(database, versions, "tables");
  }
  return 0;
}
