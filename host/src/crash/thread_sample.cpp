#include "crash/thread_sample.hpp"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "kvhost/detail/mutex.hpp"

namespace kvhost::host {
namespace {

// The SDK's threads leave this signal unblocked, and Go does not use it.
constexpr int kSampleSignal = SIGSYS;

// The handler replaces its thread's id with kSampling, and then with kSampled. A handler that runs
// after the sampler has given up finds another value, and leaves `sampled_stack` alone.
constexpr pid_t kSampling = -1;
constexpr pid_t kSampled = -2;
std::atomic<pid_t> wanted_thread{0};
StackFacts sampled_stack;

void take_sample(int signal, siginfo_t* info, void* /*context*/) {
  if (info->si_code != SI_TKILL || info->si_pid != ::getpid()) {
    static_cast<void>(std::signal(signal, SIG_DFL));
    static_cast<void>(std::raise(signal));
    return;
  }
  pid_t self = ::gettid();
  if (!wanted_thread.compare_exchange_strong(self, kSampling)) return;
  const int interrupted_errno = errno;
  sampled_stack = walk_stack(/*logs_frames=*/false);
  errno = interrupted_errno;
  wanted_thread = kSampled;
}

}  // namespace

std::vector<pid_t> own_threads() {
  std::vector<pid_t> threads;
  std::error_code failure;
  for (std::filesystem::directory_iterator task("/proc/self/task", failure), end;
       !failure && task != end; task.increment(failure)) {
    threads.push_back(std::stoi(task->path().filename()));
  }
  return threads;
}

ThreadState thread_state(pid_t thread) {
  std::string line;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread) + "/stat"), line);
  // The state follows the thread's name, which can contain anything.
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  ThreadState found;
  fields >> found.state;
  std::string skipped;
  for (int field = 4; field < 14; ++field) fields >> skipped;
  int64_t user_ticks = 0;
  int64_t system_ticks = 0;
  fields >> user_ticks >> system_ticks;
  found.cpu_time =
      std::chrono::milliseconds((user_ticks + system_ticks) * 1000 / ::sysconf(_SC_CLK_TCK));
  return found;
}

std::optional<StackFacts> sample_stack(pid_t thread) {
  static detail::Mutex mutex;
  const detail::MutexLock lock(mutex);
  if (wanted_thread == kSampling) return std::nullopt;  // An earlier walk has not ended.
  struct sigaction action {};
  action.sa_sigaction = &take_sample;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART;
  ::sigaction(kSampleSignal, &action, nullptr);
  wanted_thread = thread;
  if (::tgkill(::getpid(), thread, kSampleSignal) == 0) {
    for (int ms = 0; ms < 500 && wanted_thread != kSampled; ++ms) ::poll(nullptr, 0, 1);
  }
  wanted_thread.compare_exchange_strong(thread, 0);
  return wanted_thread == kSampled ? std::optional(sampled_stack) : std::nullopt;
}

}  // namespace kvhost::host
