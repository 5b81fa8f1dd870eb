// The write-back that a growing file begins by itself. The linker sends its system call here.
#include <sys/types.h>

#include <catch2/catch.hpp>
#include <cerrno>
#include <utility>
#include <vector>

#include "kvhost/engine/file_system.hpp"
#include "support/temporary_directory.hpp"

namespace kvhost::engine::testing {
namespace {

constexpr off_t kMiB = 1 << 20;

using Ranges = std::vector<std::pair<off_t, off_t>>;  // offset, bytes

struct GrowingFile {
  static inline GrowingFile* watched = nullptr;
  GrowingFile() { watched = this; }
  ~GrowingFile() { watched = nullptr; }

  Status append(std::size_t bytes) const { return file->append(std::string(bytes, 't')); }

  TemporaryDirectory directory;
  std::string path = directory.path() + "/table";
  std::unique_ptr<WritableFile> file = posix_file_system().create(path).value();
  Ranges written_back;
  int failure = 0;  // errno of the write-back
};

TEST_CASE_METHOD(GrowingFile, "write-back: each stretch once, and only when it is full") {
  REQUIRE(append(2 * kMiB - 1).is_ok());
  CHECK(written_back.empty());
  for (const off_t bytes : {kMiB, 4 * kMiB, kMiB}) REQUIRE(append(bytes).is_ok());
  CHECK(written_back == Ranges{{0, 2 * kMiB}, {2 * kMiB, 4 * kMiB}});
}

TEST_CASE_METHOD(GrowingFile, "write-back: a failure of the device fails the append") {
  failure = GENERATE(EIO, ENOSPC, EDQUOT);
  const Status appended = append(2 * kMiB);
  CHECK(appended.code() == (failure == EIO ? StatusCode::IO_ERROR : StatusCode::NO_SPACE));
  CHECK_THAT(appended.message(), Catch::StartsWith(path + ": sync_file_range"));
}

TEST_CASE_METHOD(GrowingFile, "write-back: a system without the call leaves it to the sync") {
  failure = GENERATE(ENOSYS, EPERM, EINVAL);
  CHECK(append(3 * kMiB).is_ok());
  CHECK(written_back.size() == 1);
  CHECK(file->sync().is_ok());
  CHECK(posix_file_system().file_size(path).value() == 3 * kMiB);
}

}  // namespace

extern "C" int __real_sync_file_range(int fd, off_t offset, off_t bytes, unsigned flags);
extern "C" int __wrap_sync_file_range(int fd, off_t offset, off_t bytes, unsigned flags) {
  if (GrowingFile* const watched = GrowingFile::watched) {
    watched->written_back.emplace_back(offset, bytes);
    if (watched->failure != 0) {
      errno = watched->failure;
      return -1;
    }
  }
  return __real_sync_file_range(fd, offset, bytes, flags);
}

}  // namespace kvhost::engine::testing
