#include "logging/exit_flush.hpp"

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <thread>

namespace kvhost::host {
namespace {

// Its first flush makes a second thread exit too, and never ends. Later ones write a byte.
class SlowLog final : public Log {
 public:
  explicit SlowLog(int fd) : fd_(fd) {}
  bool enabled(LogLevel /*level*/) const override { return true; }
  void set_level(LogLevel /*level*/) override {}
  void write(LogLevel, std::string_view, std::string_view) override {}
  bool flush() override {
    if (!has_begun_.exchange(true)) std::thread([] { std::quick_exit(65); }).join();
    return ::write(fd_, "x", 1) == 1;
  }

 private:
  const int fd_;
  std::atomic<bool> has_begun_{false};
};

TEST_CASE("the log is written although two threads end the process at the same time") {
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  const pid_t child = ::fork();
  if (child == 0) {
    // A C library that lets only the first thread exit would wait for ever.
    ::alarm(2);
    SlowLog log(ends[1]);
    const FlushAtQuickExit last_lines(log);
    std::quick_exit(65);
  }
  ::close(ends[1]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  std::array<char, 8> written{};
  const ssize_t flushes = ::read(ends[0], written.data(), written.size());
  ::close(ends[0]);
  // The process must not have exited without a finished flush.
  CHECK(flushes == (WIFEXITED(status) ? 1 : 0));
}

}  // namespace
}  // namespace kvhost::host
