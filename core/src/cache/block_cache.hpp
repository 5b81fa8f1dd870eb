// Keeps blocks of open files in memory, up to a number of bytes. Each file has an array with one
// slot per block (the translation array), so a hit is an array access and a pin, no hash and no
// lock. A file that cannot afford its array uses the SharedSlots instead. What goes is decided by a
// CLOCK over all frames.
//
// Threads:   any; hits take no lock, inserts and evictions take one.
// Lifetime:  the cache outlives its FileCaches and every PinnedBlock. A PinnedBlock keeps its bytes
//            for as long as it lives, its file's FileCache and eviction notwithstanding.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "base/prefetch.hpp"
#include "cache/memory_budget.hpp"

namespace kvhost::engine {

class CacheFrames;
struct CacheFrame;

// The bytes of one block, aligned to 64; owned by this object alone until a cache takes them.
class BlockBuffer {
 public:
  BlockBuffer() = default;
  explicit BlockBuffer(std::size_t size);
  ~BlockBuffer() {
    if (data_ != nullptr) release();
  }
  BlockBuffer(BlockBuffer&& other) noexcept
      : data_(std::exchange(other.data_, nullptr)),
        size_(std::exchange(other.size_, 0)),
        is_cut_(other.is_cut_) {}
  BlockBuffer& operator=(BlockBuffer&& other) noexcept {
    BlockBuffer taken(std::move(other));
    std::swap(data_, taken.data_);
    std::swap(size_, taken.size_);
    std::swap(is_cut_, taken.is_cut_);
    return *this;
  }

  char* data() { return data_; }
  const char* data() const { return data_; }
  std::size_t size() const { return size_; }
  // Bytes of memory that it takes: what a cache counts.
  std::size_t footprint() const;
  std::string_view view() const { return {data_, size_}; }

 private:
  void release();

  char* data_ = nullptr;
  std::size_t size_ = 0;
  // Of BlockMemory.
  bool is_cut_ = false;
};

// A block that stays where it is for as long as this object lives: in the cache, or its own.
class PinnedBlock {
 public:
  PinnedBlock() = default;
  explicit PinnedBlock(BlockBuffer own) : own_(std::move(own)), view_(own_.view()) {}
  ~PinnedBlock() {
    if (frame_ != nullptr) reset();
  }
  PinnedBlock(PinnedBlock&& other) noexcept
      : frame_(std::exchange(other.frame_, nullptr)),
        own_(std::move(other.own_)),
        view_(std::exchange(other.view_, {})) {}
  PinnedBlock& operator=(PinnedBlock&& other) noexcept {
    if (this == &other) return *this;
    if (frame_ != nullptr) reset();
    frame_ = std::exchange(other.frame_, nullptr);
    own_ = std::move(other.own_);
    view_ = std::exchange(other.view_, {});
    return *this;
  }

  explicit operator bool() const { return view_.data() != nullptr; }
  std::string_view view() const { return view_; }
  // Lets the block go.
  void reset();

 private:
  friend class CacheFrames;
  PinnedBlock(CacheFrame* frame, std::string_view view) : frame_(frame), view_(view) {}

  CacheFrame* frame_ = nullptr;
  BlockBuffer own_;
  std::string_view view_;
};

// Where a file's block is in the cache: one entry of the translation array.
struct CacheSlot {
  // Null: not in the cache.
  std::atomic<CacheFrame*> frame{nullptr};
  // The block's first byte, only to be prefetched: it may be stale.
  std::atomic<const char*> bytes{nullptr};
};

enum class BlockRole : uint8_t { kData, kPage };

// How many blocks of a file the cache holds.
struct CachedBlocks {
  std::size_t all = 0;
  std::size_t referenced = 0;  // found there since they came, and since the CLOCK's hand came by
};

// The slots of one file. Made by BlockCache::attach(); destroyed, it gives its blocks back.
class FileCache {
 public:
  FileCache(CacheFrames& frames, std::size_t block_count, MemoryBudget* budget);
  // Uses the SharedSlots.
  FileCache(CacheFrames& frames, std::size_t block_count);
  ~FileCache();
  FileCache(const FileCache&) = delete;
  FileCache& operator=(const FileCache&) = delete;

  std::size_t block_count() const { return block_count_; }
  // Bring near what get() and a search of the block will touch: the slot first, then, when that has
  // had time to arrive, what it leads to. Require block_index < block_count().
  void prefetch_slot(std::size_t block_index) const {
    if (slots_ != nullptr) prefetch_line(&slots_[block_index]);
  }
  void prefetch_block(std::size_t block_index) const;
  // Whether get() would have found it a moment ago; counts neither hit nor miss.
  bool seems_cached(std::size_t block_index) const {
    const CacheSlot* const slot = slot_of(block_index);
    return slot != nullptr && slot->frame.load(std::memory_order_relaxed) != nullptr;
  }
  // The block, pinned; empty when it is not here. Requires block_index < block_count().
  PinnedBlock get(std::size_t block_index);
  CachedBlocks cached_blocks() const;
  // True when so many bytes more fit without evicting.
  bool has_room(uint64_t bytes) const;
  // Hands the block to the cache and pins it. When another thread was faster its block is returned;
  // when everything else is pinned the block stays the caller's own.
  PinnedBlock insert(std::size_t block_index, BlockBuffer block, BlockRole role = BlockRole::kData);

 private:
  // Null if the block has none.
  const CacheSlot* slot_of(std::size_t block_index) const {
    return slots_ != nullptr ? &slots_[block_index] : shared_slot_of(block_index);
  }
  const CacheSlot* shared_slot_of(std::size_t block_index) const;

  CacheFrames& frames_;
  std::size_t block_count_;
  // If it is null, the blocks have the keys from first_key_ on.
  std::unique_ptr<CacheSlot[]> slots_;
  uint64_t first_key_ = 0;
  BudgetCharge slots_charge_;
};

struct BlockCacheStats {
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t insertions = 0;
  uint64_t evictions = 0;
  uint64_t bytes = 0;
  uint64_t capacity = 0;
};

class BlockCache final : public MemoryReclaimer {
 public:
  // With a budget the cache keeps to the lower of its capacity and the budget's allowance.
  explicit BlockCache(uint64_t capacity_bytes, MemoryBudget* budget = nullptr);
  ~BlockCache() override;
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  std::shared_ptr<FileCache> attach(std::size_t block_count);
  // The same without memory for each block of the file. A hit then costs a search of one bucket.
  std::shared_ptr<FileCache> attach_shared(std::size_t block_count);

  BlockCacheStats stats() const;
  // The bytes that readers hold. It visits every block, so only checks should call it.
  uint64_t pinned_bytes() const;
  void set_capacity(uint64_t capacity_bytes);
  // Evicts every block that nobody holds.
  void clear();
  void reclaim() override;

 private:
  MemoryBudget* const budget_;
  std::unique_ptr<CacheFrames> frames_;
};

}  // namespace kvhost::engine
