#include "base/hash.hpp"

#include "base/wide_hash.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace kvhost::engine {

uint64_t hash64(std::string_view bytes, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

uint64_t checksum64(std::string_view bytes, uint64_t seed) {
  // Up to here XXH3 uses no vectors.
  if (bytes.size() > XXH3_MIDSIZE_MAX) return wide_hash64(bytes, seed);
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

}  // namespace kvhost::engine
