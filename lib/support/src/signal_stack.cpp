#include "support/signal_stack.hpp"

#include <sys/mman.h>

#include <csignal>
#include <cstddef>

namespace kvhost::support {
namespace {

class SignalStack {
 public:
  SignalStack() {
    stack_t stack{};
    // The sanitizers and the Go runtime give their threads one.
    if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
    memory_ = ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (memory_ != MAP_FAILED) install(0);
  }
  ~SignalStack() {
    if (memory_ != MAP_FAILED && install(SS_DISABLE)) ::munmap(memory_, kBytes);
  }
  SignalStack(const SignalStack&) = delete;
  SignalStack& operator=(const SignalStack&) = delete;

 private:
  static constexpr std::size_t kBytes = 128 << 10;

  bool install(int flags) const {
    const stack_t stack{.ss_sp = memory_, .ss_flags = flags, .ss_size = kBytes};
    return ::sigaltstack(&stack, nullptr) == 0;
  }

  void* memory_ = MAP_FAILED;
};

}  // namespace

void ensure_signal_stack() { thread_local const SignalStack stack; }

}  // namespace kvhost::support
