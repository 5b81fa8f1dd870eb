// How much of a log that is never synced is mapped, on the operating system's file system.
#include <filesystem>
#include <fstream>
#include <thread>

#include "engine_story.hpp"
#include "kvhost/engine/mapped_writes.hpp"
#include "support/temporary_directory.hpp"

namespace kvhost::engine::testing {
namespace {

constexpr uint64_t kMiB = 1 << 20;

// Of the files below `directory`, what this process has in its page tables.
uint64_t mapped_bytes(const std::string& directory) {
  std::ifstream mappings("/proc/self/smaps");
  uint64_t bytes = 0;
  bool counts = false;
  for (std::string line; std::getline(mappings, line);) {
    if (line.find(directory) != std::string::npos) counts = true;
    if (line.starts_with("Rss:") && std::exchange(counts, false)) {
      bytes += std::stoull(line.substr(4)) * 1024;
    }
  }
  return bytes;
}

// Short records are stored, long ones written, side by side in the same pages.
std::string value_of(int number) {
  return std::string(number % 50 == 0 ? 9000 : 700, static_cast<char>('a' + number % 26));
}

TEST_CASE("only a window of an unsynced log is mapped, and what has left it survives a kill") {
  enable_mapped_writes();
  constexpr int kKeys = 50'000;  // two segments and a half
  const TemporaryDirectory directory;
  const std::string live = directory.path() + "/live", killed = directory.path() + "/killed";
  Options options;
  options.wal_sync = WalSync::kNever;
  options.wal_segment_size = 16 * kMiB;
  const auto engine = Engine::open(live, options, {}).value();
  for (int i = 0; i < kKeys; ++i) {
    WriteBatch batch;
    batch.put(0, std::to_string(i), value_of(i));
    REQUIRE(engine->write({}, batch).has_value());
  }
  constexpr uint64_t kMost = 12 * kMiB;
  for (int waits = 0; waits < 1000 && mapped_bytes(live) > kMost; ++waits) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  CHECK(mapped_bytes(live) <= kMost);

  // A copy has what the kernel has. A spare may be renamed meanwhile, and holds no records.
  std::filesystem::create_directory(killed);
  for (const auto& entry : std::filesystem::recursive_directory_iterator(live)) {
    if (entry.path().filename().string().starts_with("spare-")) continue;
    const auto copy = killed / entry.path().lexically_relative(live);
    if (entry.is_directory()) {
      std::filesystem::create_directory(copy);
    } else {
      std::filesystem::copy_file(entry, copy);
    }
  }
  const auto next = Engine::open(killed, options, {}).value();
  for (int i = 0; i < kKeys; ++i) {
    REQUIRE(next->get({}, 0, std::to_string(i)).value().value.view() == value_of(i));
  }
}

}  // namespace
}  // namespace kvhost::engine::testing
