#include "file/mapped_copy.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstring>

#include "kvhost/engine/mapped_writes.hpp"

namespace kvhost::engine {
namespace {

struct RunningCopy {
  const char* begin = nullptr;
  const char* end = nullptr;
  bool has_failed = false;
};

// With this model, reading the variable in a signal handler allocates nothing.
[[gnu::tls_model("initial-exec")]] thread_local RunningCopy running_copy;
struct sigaction earlier_bus_action;
std::size_t mapped_page_bytes;
std::atomic<bool> has_bus_handler{false};

// Puts an anonymous page in the place of the failed one, so that the interrupted copy can finish.
void on_bus_error(int signal, siginfo_t* info, void* context) {
  char* const address = static_cast<char*>(info->si_addr);
  if (info->si_code > 0 && address >= running_copy.begin && address < running_copy.end) {
    char* const page = address - reinterpret_cast<uintptr_t>(address) % mapped_page_bytes;
    running_copy.has_failed = true;
    if (::mmap(page, mapped_page_bytes, PROT_READ | PROT_WRITE,
               MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) != MAP_FAILED) {
      return;
    }
  }
  if ((earlier_bus_action.sa_flags & SA_SIGINFO) != 0) {
    earlier_bus_action.sa_sigaction(signal, info, context);
    return;
  }
  ::sigaction(SIGBUS, &earlier_bus_action, nullptr);
  static_cast<void>(::raise(SIGBUS));
}

}  // namespace

void enable_mapped_writes() {
  static const bool kIsInstalled = [] {
    mapped_page_bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
    struct sigaction action {};
    action.sa_sigaction = on_bus_error;
    // The Go runtime in a plugin requires SA_ONSTACK of every handler.
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    return ::sigaction(SIGBUS, &action, &earlier_bus_action) == 0;
  }();
  has_bus_handler = kIsInstalled;
}

bool may_copy_to_mappings() { return has_bus_handler; }

bool copy_to_mapping(char* to, std::string_view bytes) {
  running_copy = {to, to + bytes.size(), false};
  std::atomic_signal_fence(std::memory_order_seq_cst);
  std::memcpy(to, bytes.data(), bytes.size());
  std::atomic_signal_fence(std::memory_order_seq_cst);
  running_copy.end = nullptr;
  return !running_copy.has_failed;
}

}  // namespace kvhost::engine
