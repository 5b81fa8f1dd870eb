// What does a synced append cost, by how its file was prepared?
//
//   bench_log_sync [DIRECTORY]      (default: the working directory; needs 160 MiB there)
//
// The files take turns, so that all meet the same device. Prints medians; see
// docs/decisions/0001-wal-append-path.md.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

namespace {

constexpr off_t kFileBytes = 32 << 20;
constexpr int kTurns = 30;
constexpr int kAppendsInATurn = 50;

struct Log {
  const char* name;
  bool is_allocated;
  off_t zeros_at_once;  // 0: none are written
  int fd = -1;
  std::vector<double> micros{};
};

[[noreturn]] void fail(const char* call) {
  std::perror(call);
  std::exit(1);
}

void write_at(const Log& log, const std::string& bytes, off_t at) {
  if (::pwrite(log.fd, bytes.data(), bytes.size(), at) != std::ssize(bytes)) fail("pwrite");
}

void prepare(Log& log, const char* directory) {
  log.fd = ::open(directory, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
  if (log.fd < 0) fail(directory);
  if (log.is_allocated && ::fallocate(log.fd, 0, 0, kFileBytes) != 0) fail("fallocate");
  const std::string zeros(static_cast<std::size_t>(log.zeros_at_once), '\0');
  for (off_t at = 0; !zeros.empty() && at < kFileBytes; at += log.zeros_at_once) {
    write_at(log, zeros, at);
  }
  if (::fsync(log.fd) != 0) fail("fsync");
}

void append(Log& log, const std::string& record) {
  const auto start = std::chrono::steady_clock::now();
  write_at(log, record, std::ssize(log.micros) * std::ssize(record));
  if (::fdatasync(log.fd) != 0) fail("fdatasync");
  const std::chrono::duration<double, std::micro> took = std::chrono::steady_clock::now() - start;
  log.micros.push_back(took.count());
}

}  // namespace

int main(int argc, char** argv) {
  // One put, and a round of a cluster with 64.
  for (const std::string& record : {std::string(170, 'r'), std::string(13'000, 'r')}) {
    std::vector<Log> logs = {{"growing", false, 0},
                             {"allocated", true, 0},
                             {"zeros by 1 MiB", true, 1 << 20},
                             {"zeros by 16 KiB", true, 16 << 10},
                             {"zeros by 4 KiB", true, 4 << 10}};
    for (Log& log : logs) prepare(log, argc > 1 ? argv[1] : ".");
    for (int turn = 0; turn < kTurns; ++turn) {
      for (Log& log : logs) {
        for (int i = 0; i < kAppendsInATurn; ++i) append(log, record);
      }
    }
    for (Log& log : logs) {
      std::sort(log.micros.begin(), log.micros.end());
      std::printf("%6zu B  %-16s %5.0f us\n", record.size(), log.name,
                  log.micros[log.micros.size() / 2]);
      ::close(log.fd);
    }
  }
  return 0;
}
