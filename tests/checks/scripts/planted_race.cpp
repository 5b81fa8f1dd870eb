// A data race that ThreadSanitizer must report, with the runtime that scripts/test selects.
#include <atomic>
#include <thread>

int main() {
  int contested = 0;
  // Relaxed accesses fix the order of the write and the read without synchronizing them.
  std::atomic<bool> is_written = false;
  const std::jthread writer([&] {
    contested = 1;
    is_written.store(true, std::memory_order_relaxed);
  });
  while (!is_written.load(std::memory_order_relaxed)) std::this_thread::yield();
  return contested;
}
