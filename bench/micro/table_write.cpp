// How long until a table is durable, by how its bytes are handed to the kernel?
//
//   bench_table_write [DIRECTORY]      (default: the working directory; needs 64 MiB there)
//
// The ways take turns, so that all meet the same device. Prints medians; see
// docs/decisions/0007-table-write-back.md.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "kvbench/sample_statistics.hpp"

namespace {

using kvbench::median;
using Clock = std::chrono::steady_clock;

constexpr off_t kFileBytes = 64 << 20;
constexpr int kTurns = 9;

struct Way {
  const char* name;
  off_t piece;       // of one write
  off_t write_back;  // is begun after so many bytes; 0: by the sync
  std::vector<double> whole_ms{};
  std::vector<double> sync_ms{};
};

[[noreturn]] void fail(const char* call) {
  std::perror(call);
  std::exit(1);
}

double ms_since(Clock::time_point start) {
  return std::chrono::duration<double, std::milli>(Clock::now() - start).count();
}

// Stands for the work of a flush: a nanosecond for each byte.
void make(off_t bytes) {
  const auto until = Clock::now() + std::chrono::nanoseconds(bytes);
  while (Clock::now() < until) continue;
}

void write_table(Way& way, const char* directory) {
  const int fd = ::open(directory, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
  if (fd < 0) fail(directory);
  const std::string piece(static_cast<std::size_t>(way.piece), 't');
  const auto start = Clock::now();
  for (off_t end = way.piece, begun = 0; end <= kFileBytes; end += way.piece) {
    make(way.piece);
    if (::write(fd, piece.data(), piece.size()) != way.piece) fail("write");
    if (way.write_back == 0 || end - begun < way.write_back) continue;
    if (::sync_file_range(fd, begun, end - begun, SYNC_FILE_RANGE_WRITE) != 0) fail("write-back");
    begun = end;
  }
  const auto written = Clock::now();
  if (::fdatasync(fd) != 0) fail("fdatasync");
  way.sync_ms.push_back(ms_since(written));
  way.whole_ms.push_back(ms_since(start));
  ::close(fd);
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<Way> ways = {{"all by the sync", 256 << 10, 0},
                           {"write-back every 1 MiB", 256 << 10, 1 << 20},
                           {"write-back every 4 MiB", 256 << 10, 4 << 20},
                           {"the same, pieces of 260 KiB", 260 << 10, 4 << 20}};
  for (int turn = 0; turn < kTurns; ++turn) {
    for (Way& way : ways) write_table(way, argc > 1 ? argv[1] : ".");
  }
  for (const Way& way : ways) {
    std::printf("%-28s %5.0f ms, the sync %5.1f\n", way.name, median(way.whole_ms),
                median(way.sync_ms));
  }
  return 0;
}
