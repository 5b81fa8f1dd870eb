// Runs a program to its end and collects its output. The child gets default signal handling and no
// descriptors but its three streams, and it dies with this process, even after SIGKILL.
//
// Threads:   any; it blocks.
// Lifetime:  the child has ended when run_child() returns.
// Errors:    IO_ERROR if the child cannot be started, and CANCELLED.
#pragma once

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <functional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "kvhost/listen.hpp"
#include "kvhost/result.hpp"

namespace kvhost {

// Takes the standard output in pieces, in place of ChildResult::out. It must not throw.
using OutputSink = std::function<void(std::string_view)>;

struct ChildResult {
  int exit_code = 0;  // 128 + N after signal N, and 127 if the program could not be executed
  std::string out;
  std::string err;  // only the end of it
};

// A child in its own session has no terminal, and a cancellation kills its whole process group.
enum class ChildSession : uint8_t { kShared, kOwn };

namespace detail {

inline constexpr std::size_t kKeptErrorBytes = 16 << 10;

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

inline std::vector<char*> pointers_to(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// The child shares the parent's memory until execve(), so this makes only system calls.
[[noreturn]] inline void become_child(char* const* arguments, char* const* environment,
                                      const std::array<int, 3>& streams, ChildSession session,
                                      pid_t parent) {
  // An orphan could interfere with the same program that a restarted node runs.
  if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent) ::_exit(127);
  if (session == ChildSession::kOwn && ::setsid() < 0) ::_exit(127);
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
[[gnu::noinline]] inline pid_t start_child(char* const* arguments, char* const* environment,
                                           const std::array<int, 3>& streams,
                                           ChildSession session) {
  sigset_t all{};
  sigset_t before{};
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t parent = ::getpid();
  const pid_t child = ::vfork();
  if (child == 0) become_child(arguments, environment, streams, session, parent);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return child;
}

// Leaves the child a zombie, so that its id still names its process group.
inline bool has_exited(pid_t child) {
  siginfo_t info{};
  return ::waitid(P_PID, static_cast<id_t>(child), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
         info.si_pid != 0;
}

// Reads until the child has exited and its standard output has ended. It does not wait for the end
// of the standard error, which a daemon that the child has started may keep open. Returns false if
// it was cancelled before that.
inline bool collect_output(pid_t child, int out, int err, ChildResult& result,
                           const std::function<bool()>& is_cancelled, const OutputSink& sink) {
  // Without this descriptor, the exit is noticed after poll()'s timeout.
  const ScopedFd process(static_cast<int>(::syscall(SYS_pidfd_open, child, 0U)));
  std::array<pollfd, 3> events{{{out, POLLIN, 0}, {err, POLLIN, 0}, {process.get(), POLLIN, 0}}};
  std::array<char, 32 << 10> buffer{};
  const auto read_into = [&buffer](pollfd& stream, std::string& text) {
    if (stream.revents == 0) return;
    const ssize_t count = ::read(stream.fd, buffer.data(), buffer.size());
    if (count > 0) text.append(buffer.data(), static_cast<std::size_t>(count));
    if (count == 0 || (count < 0 && errno != EINTR)) stream.fd = -1;
  };
  while (!is_cancelled()) {
    const bool is_gone = has_exited(child);
    if (is_gone) events[2].fd = -1;
    const bool is_over = is_gone && events[0].fd < 0;
    const int ready = ::poll(events.data(), events.size(), is_over ? 0 : 100);
    if (ready == 0 && is_over) return true;
    if (ready <= 0) continue;
    read_into(events[0], result.out);
    read_into(events[1], result.err);
    if (sink) sink(std::exchange(result.out, {}));
    while (result.err.size() > 2 * kKeptErrorBytes) result.err.erase(0, kKeptErrorBytes);
  }
  return false;
}

}  // namespace detail

// `arguments` begins with the program's path. `is_cancelled` is called at least ten times a second,
// and the child is killed when it returns true.
inline Result<ChildResult> run_child(std::vector<std::string> arguments,
                                     std::vector<std::string> environment,
                                     const std::function<bool()>& is_cancelled,
                                     const OutputSink& sink = {},
                                     ChildSession session = ChildSession::kShared) {
  const auto failure = [&](const std::string& what) {
    return Status(StatusCode::IO_ERROR,
                  what + arguments[0] + ": " + std::generic_category().message(errno));
  };
  const ScopedFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  detail::ChildPipe out;
  detail::ChildPipe err;
  if (!input.is_open() || !out.open() || !err.open()) return failure("cannot start ");
  const pid_t child = detail::start_child(
      detail::pointers_to(arguments).data(), detail::pointers_to(environment).data(),
      {input.get(), out.theirs.get(), err.theirs.get()}, session);
  if (child < 0) return failure("cannot start ");
  out.theirs.reset();
  err.theirs.reset();
  ChildResult result;
  const bool has_ended =
      detail::collect_output(child, out.ours.get(), err.ours.get(), result, is_cancelled, sink);
  if (!has_ended) ::kill(session == ChildSession::kOwn ? -child : child, SIGKILL);
  int state = 0;
  while (::waitpid(child, &state, 0) < 0) {
    if (errno != EINTR) return failure("cannot wait for ");
  }
  if (!has_ended) return Status(StatusCode::CANCELLED, arguments[0] + " was cancelled");
  result.exit_code = WIFEXITED(state) ? WEXITSTATUS(state) : 128 + WTERMSIG(state);
  return result;
}

}  // namespace kvhost
