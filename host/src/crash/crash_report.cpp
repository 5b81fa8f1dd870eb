#include "crash/crash_report.hpp"

#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>

#include "crash/code_map.hpp"
#include "crash/signal_line.hpp"
#include "crash/stack_walk.hpp"
#include "crash/thread_sample.hpp"
#include "support/signal_stack.hpp"

namespace kvhost::host {
namespace {

constexpr unsigned kReportLimitSeconds = 10;

std::array<struct sigaction, NSIG> earlier_actions;
std::atomic<pid_t> reporting_thread{0};
std::atomic<pid_t> terminating_thread{0};

struct sigaction set_handler(int signal, void (*handler)(int, siginfo_t*, void*)) {
  struct sigaction action {};
  action.sa_sigaction = handler;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART;
  struct sigaction earlier {};
  ::sigaction(signal, &action, &earlier);
  return earlier;
}

// The signal is blocked in its handler, so it arrives when the interrupted code would continue.
void resend(siginfo_t* info) {
  if (::syscall(SYS_rt_tgsigqueueinfo, ::getpid(), ::gettid(), info->si_signo, info) == 0) return;
  static_cast<void>(::raise(info->si_signo));
}

bool is_from_outside(const siginfo_t& info) {
  return info.si_code <= 0 && info.si_pid != ::getpid();
}

void log_signal(const siginfo_t& info) {
  std::array<char, 16> thread{};
  ::prctl(PR_GET_NAME, thread.data());
  SignalLine line;
  line << "fatal signal SIG" << ::sigabbrev_np(info.si_signo);
  if (info.si_code > 0) {
    line << " at address " << SignalLine::Hex{reinterpret_cast<uintptr_t>(info.si_addr)};
  }
  line << " on the thread " << thread.data();
  if (is_from_outside(info)) return;
  if (!PluginCall::current().empty()) line << ", in a call of " << PluginCall::current();
}

// After a call through an invalid pointer, the unwinder has no code to start from. The caller's
// address is on top of the stack.
void skip_invalid_call([[maybe_unused]] const siginfo_t& info, [[maybe_unused]] mcontext_t& state) {
#if defined(__x86_64__)
  if (info.si_signo != SIGSEGV || state.gregs[REG_RIP] != reinterpret_cast<greg_t>(info.si_addr)) {
    return;
  }
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the register holds an address.
  state.gregs[REG_RIP] = *reinterpret_cast<const greg_t*>(state.gregs[REG_RSP]);
  state.gregs[REG_RSP] += greg_t{sizeof(greg_t)};
#endif
}

void log_crash(const siginfo_t& info, mcontext_t& state) {
  log_signal(info);
  const mcontext_t original = state;
  skip_invalid_call(info, state);
  const StackFacts stack = walk_stack(/*logs_frames=*/true);
  state = original;
  if (is_from_outside(info)) {
    SignalLine() << "another process has sent the signal";
  } else if (stack.plugin.empty()) {
    SignalLine() << "the node crashed, and no plugin is in the backtrace";
  } else if (stack.is_in_host && terminating_thread != ::gettid()) {
    SignalLine() << "the node crashed in kvhost, which the plugin " << stack.plugin
                 << " had called";
  } else {
    SignalLine() << "the node crashed in the plugin " << stack.plugin;
  }
}

void exit_by_signal(int signal, siginfo_t* /*info*/, void* /*context*/) { ::_exit(128 + signal); }

// Each thread passes the signal on to one that does not block it yet, until none is left.
void park_thread(int signal, siginfo_t* /*info*/, void* /*context*/) {
  ::kill(::getpid(), signal);
  for (;;) ::pause();
}

void park_other_threads() {
  sigset_t own;
  ::sigemptyset(&own);
  ::sigaddset(&own, SIGSYS);
  ::pthread_sigmask(SIG_BLOCK, &own, nullptr);
  set_handler(SIGSYS, &park_thread);
  ::kill(::getpid(), SIGSYS);
}

// The kernel drops the signals that a container's first process sends to itself, but not those of
// a faulting instruction. Such an instruction runs again after the return, and the core then has
// all threads. For any other signal, a copy of the process dumps core with this thread alone.
void end_first_process(const siginfo_t& info) {
  const int signal = info.si_signo;
  static_cast<void>(std::signal(signal, SIG_DFL));
  if (info.si_code > 0 && signal != SIGTRAP) {
    ::alarm(kReportLimitSeconds);  // The fault may not recur.
    return;
  }
  // fork() would run the handlers of libraries, which take locks.
  const auto copy = static_cast<pid_t>(::syscall(SYS_clone, SIGCHLD, nullptr, nullptr, nullptr, 0));
  if (copy == 0) {
    ::kill(::getpid(), signal);
    return;
  }
  // A dump can take minutes, in which the node must not serve.
  park_other_threads();
  if (copy > 0) ::waitpid(copy, nullptr, 0);
  ::_exit(128 + signal);
}

void report_crash(int signal, siginfo_t* info, void* context) {
  pid_t first = 0;
  if (reporting_thread.compare_exchange_strong(first, ::gettid())) {
    set_handler(SIGALRM, &exit_by_signal);
    ::alarm(kReportLimitSeconds);
    log_crash(*info, static_cast<ucontext_t*>(context)->uc_mcontext);
    ::alarm(0);
  } else if (first != ::gettid()) {
    ::sleep(kReportLimitSeconds);  // The first thread ends the process after its report.
  }
  if (::getpid() == 1) return end_first_process(*info);
  ::sigaction(signal, &earlier_actions[static_cast<std::size_t>(signal)], nullptr);
  resend(info);
}

// The Go runtime may have forwarded the signal, and the unwinder cannot pass Go's frames. The
// signal is therefore delivered again, directly.
void take_over_signal(int signal, siginfo_t* info, void* /*context*/) {
  set_handler(signal, &report_crash);
  resend(info);
}

// The stack is not unwound yet, so the report of SIGABRT shows where the exception came from.
void report_exception() {
  terminating_thread = ::gettid();
  try {
    if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
    SignalLine() << "std::terminate was called without an exception";
  } catch (const std::exception& thrown) {
    SignalLine() << "uncaught exception: " << thrown.what();
  } catch (...) {
    SignalLine() << "uncaught exception of an unknown type";
  }
  std::abort();
}

// The process that must end only by returning from main, or 0.
std::atomic<pid_t> serving_process{0};

void log_frames(const StackFacts& stack) {
  for (std::size_t i = 0; i < stack.frame_count; ++i) {
    SignalLine() << FrameText(stack.frames[i]).view();
  }
}

void report_exit(int code, void* /*context*/) {
  if (serving_process != ::getpid()) return;
  terminating_thread = ::gettid();
  SignalLine() << "exit() was called";
  // With the code 0, a service manager would not restart the node.
  if (code % 256 == 0) std::abort();
  if (const std::optional<StackFacts> stack = sample_stack(::gettid())) log_frames(*stack);
  // Other threads still use the static objects that exit() would destroy. Unlike fflush(), this
  // does not wait for a stream that another thread has locked.
  ::fcloseall();
  ::_exit(code);
}

}  // namespace

void allow_exit() { serving_process = 0; }

void install_crash_report() {
  serving_process = ::getpid();
  static_cast<void>(::on_exit(&report_exit, nullptr));
  note_loaded_code();
  support::ensure_signal_stack();
  // The unwinder initializes itself on its first use, which must not be in a handler.
  walk_stack(/*logs_frames=*/false);
  for (const int signal : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP}) {
    earlier_actions[static_cast<std::size_t>(signal)] = set_handler(signal, &take_over_signal);
  }
  std::set_terminate(&report_exception);
}

void report_hung_plugins() {
#if defined(__SANITIZE_THREAD__)
  return;  // ThreadSanitizer has a thread of its own, which crashes when it receives the signal.
#endif
  for (const pid_t thread : own_threads()) {
    // A plugin's own threads are left out, because they also wait while the plugin is healthy.
    const std::optional<StackFacts> stack = sample_stack(thread);
    if (!stack || !stack->is_called_by_host) continue;
    SignalLine() << "a call has not returned from the plugin " << stack->plugin;
    log_frames(*stack);
  }
}

}  // namespace kvhost::host
