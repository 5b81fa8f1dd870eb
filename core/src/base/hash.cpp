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

uint64_t checksum64_of_two(std::string_view first, std::string_view second, uint64_t seed) {
  XXH3_state_t state{};
  XXH3_64bits_reset_withSeed(&state, seed);
  XXH3_64bits_update(&state, first.data(), first.size());
  XXH3_64bits_update(&state, second.data(), second.size());
  return XXH3_64bits_digest(&state);
}

}  // namespace kvhost::engine
