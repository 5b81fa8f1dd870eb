#include "remote/child_process.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <system_error>
#include <utility>

#include "kvhost/listen.hpp"

namespace kvhost::backup {
namespace {

constexpr std::size_t kKeptErrorBytes = 16 << 10;

struct ChildPipe {
  ScopedFd ours;
  ScopedFd theirs;

  bool open() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return false;
    ours.reset(ends[0]);
    theirs.reset(ends[1]);
    return true;
  }
};

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// The child shares the parent's memory until execve(), so this makes only system calls.
[[noreturn]] void become_child(char* const* arguments, char* const* environment,
                               const std::array<int, 3>& streams, pid_t parent) {
  // An orphan could go on pruning while the restarted node uploads.
  if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent) ::_exit(127);
  for (std::size_t i = 0; i < streams.size(); ++i) {
    if (::dup2(streams[i], static_cast<int>(i)) < 0) ::_exit(127);
  }
  ::syscall(SYS_close_range, 3U, ~0U, 0U);
  // A sanitizer's sigaction() would also change its records of the parent's handlers.
  const std::array<uint64_t, 4> default_action{};
  for (int number = 1; number < NSIG; ++number) {
    ::syscall(SYS_rt_sigaction, number, default_action.data(), nullptr, NSIG / 8);
  }
  const uint64_t no_signals = 0;
  ::syscall(SYS_rt_sigprocmask, SIG_SETMASK, &no_signals, nullptr, NSIG / 8);
  ::execve(arguments[0], arguments, environment);
  ::_exit(127);
}

// fork() would copy the page tables of a large node, and posix_spawn() cannot set a death signal.
[[gnu::noinline]] pid_t start_child(char* const* arguments, char* const* environment,
                                    const std::array<int, 3>& streams) {
  sigset_t all{};
  sigset_t before{};
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t parent = ::getpid();
  const pid_t child = ::vfork();
  if (child == 0) become_child(arguments, environment, streams, parent);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return child;
}

// Returns false if it was cancelled before both streams had ended.
bool collect_output(int out, int err, ChildResult& result,
                    const std::function<bool()>& is_cancelled, const OutputSink& sink) {
  std::array<pollfd, 2> streams{{{out, POLLIN, 0}, {err, POLLIN, 0}}};
  std::array<char, 32 << 10> buffer{};
  while (streams[0].fd >= 0 || streams[1].fd >= 0) {
    if (is_cancelled()) return false;
    if (::poll(streams.data(), streams.size(), 100) <= 0) continue;
    for (pollfd& stream : streams) {
      if (stream.revents == 0) continue;
      std::string& text = stream.fd == out ? result.out : result.err;
      const ssize_t count = ::read(stream.fd, buffer.data(), buffer.size());
      if (count > 0) text.append(buffer.data(), static_cast<std::size_t>(count));
      if (count == 0 || (count < 0 && errno != EINTR)) stream.fd = -1;
    }
    if (sink) sink(std::exchange(result.out, {}));
    while (result.err.size() > 2 * kKeptErrorBytes) result.err.erase(0, kKeptErrorBytes);
  }
  return true;
}

}  // namespace

Result<ChildResult> run_child(std::vector<std::string> arguments,
                              std::vector<std::string> environment,
                              const std::function<bool()>& is_cancelled, const OutputSink& sink) {
  const auto failure = [&](const std::string& what) {
    return Status(StatusCode::IO_ERROR,
                  what + arguments[0] + ": " + std::generic_category().message(errno));
  };
  const ScopedFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  ChildPipe out;
  ChildPipe err;
  if (!input.is_open() || !out.open() || !err.open()) return failure("cannot start ");
  const pid_t child = start_child(pointers_to(arguments).data(), pointers_to(environment).data(),
                                  {input.get(), out.theirs.get(), err.theirs.get()});
  if (child < 0) return failure("cannot start ");
  out.theirs.reset();
  err.theirs.reset();
  ChildResult result;
  const bool has_ended = collect_output(out.ours.get(), err.ours.get(), result, is_cancelled, sink);
  if (!has_ended) ::kill(child, SIGKILL);
  int state = 0;
  while (::waitpid(child, &state, 0) < 0) {
    if (errno != EINTR) return failure("cannot wait for ");
  }
  if (!has_ended) return Status(StatusCode::CANCELLED, "the transfer was cancelled");
  result.exit_code = WIFEXITED(state) ? WEXITSTATUS(state) : 128 + WTERMSIG(state);
  return result;
}

}  // namespace kvhost::backup
