// The cache slots of the files that have no array of their own: one hash table, whose size follows
// the cache's capacity and not the amount of data. A key names one block of one file, and is never
// reused. It can occupy any slot of its bucket.
//
// Threads:   find() any, without a lock. Its result is only a hint until the frame is pinned and
//            its key compared. assign() requires the mutex of the CacheFrames.
// Lifetime:  belongs to the CacheFrames.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "cache/block_cache.hpp"

namespace kvhost::engine {

class SharedSlots {
 public:
  explicit SharedSlots(uint64_t capacity_bytes)
      : buckets_(std::clamp<uint64_t>(capacity_bytes / (kWays * kBytesPerSlot), 1, UINT32_MAX)) {}

  // Returns the slot that was last assigned to `key`, or null.
  CacheSlot* find(uint64_t key) {
    Bucket& bucket = bucket_of(key);
    for (std::size_t way = 0; way < kWays; ++way) {
      if (bucket.keys[way].load(std::memory_order_relaxed) == key) return &bucket.slots[way];
    }
    return nullptr;
  }
  std::span<CacheSlot> candidates(uint64_t key) { return bucket_of(key).slots; }
  // Requires one of candidates(key).
  void assign(const CacheSlot& slot, uint64_t key) {
    Bucket& bucket = bucket_of(key);
    const auto way = static_cast<std::size_t>(&slot - bucket.slots.data());
    bucket.keys[way].store(key, std::memory_order_relaxed);
  }
  std::size_t memory_bytes() const { return buckets_.size() * sizeof(Bucket); }

 private:
  static constexpr std::size_t kWays = 8;
  // The average block or page is about twice as large, so few buckets overflow.
  static constexpr uint64_t kBytesPerSlot = 1280;

  struct alignas(64) Bucket {
    std::array<std::atomic<uint64_t>, kWays> keys{};
    std::array<CacheSlot, kWays> slots;
  };

  Bucket& bucket_of(uint64_t key) {
    return buckets_[(((key * 0x9E3779B97F4A7C15U) >> 32) * buckets_.size()) >> 32];
  }

  std::vector<Bucket> buckets_;
};

}  // namespace kvhost::engine
