// Listing the history files of a directory while a service replaces them.
#include <catch2/catch.hpp>
#include <chrono>
#include <future>

#include "remote/history_layout.hpp"
#include "remote/scratch.hpp"

namespace kvhost::backup {

TEST_CASE("backup: a list of history files that misses a pruned one has its successor") {
  const Scratch folder(std::filesystem::temp_directory_path());
  std::string mark = folder.write("first", "");
  for (int round = 0; round < 500; ++round) {
    auto next = std::async(std::launch::async, [&] {
      std::string path = folder.write(std::to_string(round), "");
      std::filesystem::remove(mark);
      return path;
    });
    while (next.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
      REQUIRE_FALSE(local_files_below(folder.path()).value_or(FileSizes()).empty());
    }
    mark = next.get();
  }
}

}  // namespace kvhost::backup
