// The reserve gives a failed write what it lacks, and keeps the rest from other programs.
#include "file/reserve_file.hpp"

#include <catch2/catch.hpp>
#include <cerrno>
#include <filesystem>
#include <string>

#include "support/temporary_directory.hpp"

namespace kvhost::engine::testing {

TEST_CASE("reserve: a failed write gets little more than its size") {
  constexpr uint64_t kMiB = 1 << 20;
  const TemporaryDirectory folder;
  const std::string path = folder.path() + "/RESERVE";
  ReserveFile reserve({path, folder.path(), 8 * kMiB, /*lends_while_claimed=*/true});
  REQUIRE(reserve.claim());

  // A quota, unlike a full disk, does not need the free space to be gone.
  errno = EDQUOT;
  REQUIRE(lend_reserve(folder.path() + "/table", kMiB, 1));
  CHECK(std::filesystem::file_size(path) <= 7 * kMiB);
  CHECK(std::filesystem::file_size(path) > 6 * kMiB);

  CHECK_FALSE(lend_reserve(folder.path() + "/table", 8 * kMiB, 1));
  CHECK(std::filesystem::file_size(path) > 6 * kMiB);
}

}  // namespace kvhost::engine::testing
