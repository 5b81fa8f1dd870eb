#include "services/process_memory.hpp"

#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <memory>

// Null without jemalloc. tune_allocator() makes glibc unmap a large buffer when it is freed.
extern "C" [[gnu::weak, gnu::visibility("default")]] int mallctl(const char* name, void* old_value,
                                                                 std::size_t* old_size,
                                                                 void* new_value,
                                                                 std::size_t new_size);

namespace kvhost::host {

uint64_t resident_bytes() {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen("/proc/self/statm", "re"),
                                                             &std::fclose);
  std::array<char, 256> line{};
  if (file == nullptr || std::fgets(line.data(), line.size(), file.get()) == nullptr) return 0;
  char* at = line.data();
  std::strtoull(at, &at, 10);
  return std::strtoull(at, &at, 10) * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

void purge_allocator_above(uint64_t bytes) {
  // 4096 is MALLCTL_ARENAS_ALL.
  if (mallctl != nullptr && resident_bytes() > bytes) {
    mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
  }
}

}  // namespace kvhost::host
