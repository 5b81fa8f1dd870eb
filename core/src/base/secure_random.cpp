#include "base/secure_random.hpp"

#include <sys/random.h>

#include <cerrno>

#include "base/assert.hpp"

namespace kvhost::engine {

// A signal interrupts so short a request only while the kernel's pool is not ready.
void fill_secure_random(void* out, std::size_t bytes) {
  ssize_t filled = 0;
  do {
    filled = ::getrandom(out, bytes, 0);
  } while (filled < 0 && errno == EINTR);
  KVHOST_ASSERT(filled == static_cast<ssize_t>(bytes), "getrandom has failed");
}

}  // namespace kvhost::engine
