// What does it cost to find a cached block, hold it and read its first byte: by the translation
// array, or by a hash table in shards with locks? The latter keeps no order of use here and takes
// its lock once, which flatters it.
// Usage: bench_cache_hit; see docs/decisions/0008-read-path.md.
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <future>
#include <mutex>

#include "base/random.hpp"
#include "cache/block_cache.hpp"
#include "turns.hpp"

namespace kvhost::engine::bench {
namespace {

constexpr uint64_t kBlockBytes = 4096;
constexpr uint64_t kHits = 300'000;  // of each thread

class ShardedCache {
 public:
  void insert(uint64_t index, BlockBuffer block) {
    shard_of(index).blocks[index] = std::make_shared<BlockBuffer>(std::move(block));
  }
  std::shared_ptr<BlockBuffer> get(uint64_t index) {
    Shard& shard = shard_of(index);
    const std::lock_guard lock(shard.mutex);
    return shard.blocks.at(index);
  }

 private:
  struct alignas(64) Shard {
    std::mutex mutex;
    boost::unordered_flat_map<uint64_t, std::shared_ptr<BlockBuffer>> blocks;
  };
  Shard& shard_of(uint64_t index) { return shards_[index % shards_.size()]; }

  std::array<Shard, 64> shards_;
};

BlockBuffer block_of(uint64_t index) {
  BlockBuffer block(kBlockBytes);
  block.data()[0] = static_cast<char>(index);
  return block;
}

// Each block is chosen by the byte of the one before: hits do not overlap, as those of gets do not.
template <typename FirstByte>
uint64_t hit(uint64_t blocks, uint64_t threads, const FirstByte& first_byte) {
  std::vector<std::future<uint64_t>> sums;
  for (uint64_t thread = 0; thread < threads; ++thread) {
    sums.push_back(std::async(std::launch::async, [&, thread] {
      Random random(thread);
      uint64_t sum = 0;
      for (uint64_t i = 0; i < kHits; ++i) {
        sum += static_cast<uint8_t>(first_byte((random.next() + sum) % blocks));
      }
      return sum;
    }));
  }
  uint64_t all = 0;
  for (auto& sum : sums) all += sum.get();
  return all;
}

void experiment(uint64_t megabytes) {
  const uint64_t blocks = (megabytes << 20) / kBlockBytes;
  ShardedCache sharded;
  BlockCache cache(2 * blocks * kBlockBytes);
  const auto file = cache.attach(blocks);
  for (uint64_t index = 0; index < blocks; ++index) {
    sharded.insert(index, block_of(index));
    file->insert(index, block_of(index));
  }
  const auto by_hash = [&](uint64_t index) { return sharded.get(index)->view()[0]; };
  const auto by_array = [&](uint64_t index) {
    file->prefetch_block(index);
    return file->get(index).view()[0];
  };
  for (const uint64_t threads : {1, 2}) {
    compare_in_turns(std::to_string(megabytes) + " MiB, " + std::to_string(threads) + " threads",
                     kHits, {"sharded hash", [&] { return hit(blocks, threads, by_hash); }},
                     {"array", [&] { return hit(blocks, threads, by_array); }});
  }
}

}  // namespace
}  // namespace kvhost::engine::bench

int main() {
  for (const uint64_t megabytes : {16, 1024}) kvhost::engine::bench::experiment(megabytes);
  return 0;
}
