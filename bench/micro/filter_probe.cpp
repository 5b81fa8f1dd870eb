// A get asks the filter of each run until one says yes. Should their lines be fetched together
// first?
// Usage: bench_filter_probe; see docs/decisions/0008-read-path.md.
#include <cstring>

#include "base/random.hpp"
#include "cache/block_cache.hpp"
#include "sstable/filter.hpp"
#include "turns.hpp"

namespace kvhost::engine::bench {
namespace {

constexpr uint64_t kKeys = 48'000'000;  // 60 MB of filters: more than the processor's caches hold
constexpr uint64_t kLookups = 200'000;

uint64_t hash_of(uint64_t key) { return Random(key).next(); }

class Runs {
 public:
  explicit Runs(uint64_t count) {
    for (uint64_t run = 0; run < count; ++run) {
      FilterBuilder builder(10);
      for (uint64_t key = run; key < kKeys; key += count) builder.add(hash_of(key));
      const std::string bytes = builder.finish();
      BlockBuffer& aligned = memory_.emplace_back(bytes.size());
      std::memcpy(aligned.data(), bytes.data(), bytes.size());
      filters_.emplace_back(aligned.view());
    }
  }

  // Returns how many filters have said no.
  uint64_t look_up(uint64_t first_key, bool prefetches) const {
    Random random(1);
    uint64_t passed = 0;
    for (uint64_t i = 0; i < kLookups; ++i) {
      const uint64_t hash = hash_of(first_key + random.below(kKeys));
      if (prefetches) {
        for (const Filter& filter : filters_) filter.prefetch(hash);
      }
      for (const Filter& filter : filters_) {
        if (filter.may_contain(hash)) break;
        ++passed;
      }
    }
    return passed;
  }

 private:
  std::vector<BlockBuffer> memory_;
  std::vector<Filter> filters_;
};

}  // namespace
}  // namespace kvhost::engine::bench

int main() {
  using namespace kvhost::engine::bench;
  for (const uint64_t count : {1, 3, 8}) {
    const Runs runs(count);
    for (const uint64_t first_key : {uint64_t{0}, kKeys}) {
      compare_in_turns(std::to_string(count) + " runs, " + (first_key == 0 ? "present" : "missing"),
                       kLookups, {"one by one", [&] { return runs.look_up(first_key, false); }},
                       {"together", [&] { return runs.look_up(first_key, true); }});
    }
  }
  return 0;
}
