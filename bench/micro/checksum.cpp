// From what length on does a checksum gain by the processor's widest vectors?
//
//   bench_checksum
//
// XXH3 as it is compiled for every processor of the architecture, beside the engine's checksum64().
#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <string>

#include "base/hash.hpp"

namespace {

uint64_t baseline(std::string_view bytes, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

// Each sum seeds the next, so none can be left out.
double nanoseconds(uint64_t (*sum)(std::string_view, uint64_t), std::string_view bytes,
                   uint64_t& seed) {
  constexpr int kSums = 2000;
  const auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < kSums; ++i) seed = sum(bytes, seed);
  const std::chrono::duration<double, std::nano> took = std::chrono::steady_clock::now() - start;
  return took.count() / kSums;
}

}  // namespace

int main() {
  uint64_t plain_seed = 1;
  uint64_t our_seed = 1;
  for (const std::size_t length : {100U, 256U, 1024U, 4096U, 16384U}) {
    const std::string bytes(length, 'c');
    double plain = 1e9;
    double ours = 1e9;
    for (int turn = 0; turn < 15; ++turn) {
      plain = std::min(plain, nanoseconds(baseline, bytes, plain_seed));
      ours = std::min(ours, nanoseconds(kvhost::engine::checksum64, bytes, our_seed));
    }
    std::printf("%6zu B  baseline %6.0f ns, checksum64 %6.0f ns\n", length, plain, ours);
  }
  return plain_seed == our_seed ? 0 : 1;
}
