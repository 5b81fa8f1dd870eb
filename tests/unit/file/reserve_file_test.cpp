// The reserve gives a failed write what it lacks, and keeps the rest from other programs.
#include "file/reserve_file.hpp"

#include <sys/statfs.h>

#include <catch2/catch.hpp>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <future>
#include <string>

#include "kvhost/engine/reserved_space.hpp"
#include "support/temporary_directory.hpp"

namespace {

// While it is set, this thread sees a copy-on-write file system, and runs it in place of syncfs.
thread_local std::function<void()> instead_of_syncfs;

}  // namespace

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

TEST_CASE("reserve: a loan that waits for its disk blocks no other database") {
  constexpr uint64_t kMiB = 1 << 20;
  const TemporaryDirectory slow;
  const TemporaryDirectory other;
  ReserveFile reserve({slow.path() + "/RESERVE", slow.path(), kMiB, /*lends_while_claimed=*/true});
  REQUIRE(reserve.claim());

  std::future<bool> meanwhile;
  bool has_ended_meanwhile = false;
  instead_of_syncfs = [&] {
    meanwhile = std::async(std::launch::async, [&] {
      ReserveFile second({other.path() + "/RESERVE", other.path(), kMiB, true});
      const bool is_claimed = second.claim().is_ok();
      errno = EDQUOT;
      return is_claimed && lend_reserve(other.path() + "/table", 1, 1) &&
             released_reserve_bytes(slow.path()) == 0 && make_room(other.path(), 0) != 0;
    });
    has_ended_meanwhile = meanwhile.wait_for(std::chrono::seconds(20)) == std::future_status::ready;
  };
  errno = EDQUOT;
  const bool has_lent = lend_reserve(slow.path() + "/table", 1, 1);
  instead_of_syncfs = nullptr;
  REQUIRE(has_lent);
  REQUIRE(meanwhile.valid());
  CHECK(meanwhile.get());
  CHECK(has_ended_meanwhile);
}

}  // namespace kvhost::engine::testing

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap prescribes these names.
extern "C" int __real_syncfs(int fd);
extern "C" int __wrap_syncfs(int fd) {
  if (!instead_of_syncfs) return __real_syncfs(fd);
  instead_of_syncfs();
  return 0;
}

extern "C" int __real_fstatfs(int fd, struct statfs* facts);
extern "C" int __wrap_fstatfs(int fd, struct statfs* facts) {
  const int result = __real_fstatfs(fd, facts);
  if (instead_of_syncfs) facts->f_type = 0;
  return result;
}
// NOLINTEND(bugprone-reserved-identifier)
