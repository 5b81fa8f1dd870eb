#include "base/wide_hash.hpp"

#ifdef KVHOST_XXHASH_DISPATCHES
#include <xxh_x86dispatch.h>
#else
#define XXH_INLINE_ALL
#include <xxhash.h>
#endif

namespace kvhost::engine {

uint64_t wide_hash64(std::string_view bytes, uint64_t seed) {
  // The library makes its choice at the first long input, without a lock.
  static constexpr char kLong[256] = {};
  [[maybe_unused]] static const volatile uint64_t first =
      XXH3_64bits_withSeed(kLong, sizeof kLong, 1);
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

}  // namespace kvhost::engine
