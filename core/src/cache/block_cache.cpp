#include "cache/block_cache.hpp"

#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <new>

#include "base/assert.hpp"
#include "base/block_memory.hpp"
#include "cache/cache_frames.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kCacheLine = 64;
// What an allocator adds to less than this is not worth asking for.
constexpr std::size_t kRoundedFrom = 1024;

}  // namespace

BlockBuffer::BlockBuffer(std::size_t size) : size_(size), is_cut_(BlockMemory::suits(size)) {
  if (is_cut_) {
    data_ = BlockMemory::take(size);
    if (data_ == nullptr) throw std::bad_alloc();
    return;
  }
  const std::size_t rounded = (size + kCacheLine - 1) & ~(kCacheLine - 1);
  data_ = static_cast<char*>(std::aligned_alloc(kCacheLine, rounded == 0 ? kCacheLine : rounded));
  if (data_ == nullptr) throw std::bad_alloc();
}

std::size_t BlockBuffer::footprint() const {
  if (is_cut_) return BlockMemory::footprint(size_);
  return size_ < kRoundedFrom ? size_ : ::malloc_usable_size(data_);
}

void BlockBuffer::release() {
  if (is_cut_) {
    BlockMemory::give(data_);
  } else {
    std::free(data_);
  }
}

void PinnedBlock::reset() {
  if (frame_ != nullptr) {
    std::exchange(frame_, nullptr)->pins.fetch_sub(1, std::memory_order_release);
  }
  own_ = BlockBuffer();
  view_ = {};
}

FileCache::FileCache(CacheFrames& frames, std::size_t block_count, MemoryBudget* budget)
    : frames_(frames),
      block_count_(block_count),
      slots_(std::make_unique<CacheSlot[]>(block_count)),
      slots_charge_(budget, MemoryCategory::kFences, block_count * sizeof(CacheSlot)) {}

FileCache::FileCache(CacheFrames& frames, std::size_t block_count)
    : frames_(frames), block_count_(block_count), first_key_(frames.reserve_keys(block_count)) {}

FileCache::~FileCache() {
  if (slots_ != nullptr) {
    frames_.abandon(slots_.get(), block_count_);
  } else {
    frames_.abandon(first_key_, block_count_);
  }
}

const CacheSlot* FileCache::shared_slot_of(std::size_t block_index) const {
  return frames_.find(first_key_ + block_index);
}

void FileCache::prefetch_block(std::size_t block_index) const {
  if (const CacheSlot* const slot = slot_of(block_index)) CacheFrames::prefetch(*slot);
}

PinnedBlock FileCache::get(std::size_t block_index) {
  KVHOST_ASSERT(block_index < block_count_, "a block cache index is out of bounds");
  PinnedBlock block = slots_ != nullptr ? frames_.try_pin(slots_[block_index])
                                        : frames_.try_pin(first_key_ + block_index);
  frames_.count_lookup(static_cast<bool>(block));
  return block;
}

CachedBlocks FileCache::cached_blocks() const {
  CachedBlocks blocks;
  for (std::size_t i = 0; i < block_count_; ++i) {
    const CacheSlot* const slot = slot_of(i);
    if (slot == nullptr) continue;
    // A frame is never freed.
    const CacheFrame* const frame = slot->frame.load(std::memory_order_acquire);
    if (frame == nullptr) continue;
    ++blocks.all;
    blocks.referenced += frame->credit.load(std::memory_order_relaxed) != 0 ? 1 : 0;
  }
  return blocks;
}

bool FileCache::has_room(uint64_t bytes) const { return frames_.has_room(bytes); }

PinnedBlock FileCache::insert(std::size_t block_index, BlockBuffer block, BlockRole role) {
  KVHOST_ASSERT(block_index < block_count_, "a block cache index is out of bounds");
  if (slots_ == nullptr) return frames_.insert(first_key_ + block_index, std::move(block), role);
  return frames_.insert(slots_[block_index], std::move(block));
}

BlockCache::BlockCache(uint64_t capacity_bytes, MemoryBudget* budget)
    : budget_(budget), frames_(std::make_unique<CacheFrames>(capacity_bytes, budget)) {
  if (budget_ != nullptr) budget_->set_reclaimer(this);
}

BlockCache::~BlockCache() {
  if (budget_ != nullptr) budget_->set_reclaimer(nullptr);
  frames_->clear();
}

std::shared_ptr<FileCache> BlockCache::attach(std::size_t block_count) {
  return std::make_shared<FileCache>(*frames_, block_count, budget_);
}

std::shared_ptr<FileCache> BlockCache::attach_shared(std::size_t block_count) {
  return std::make_shared<FileCache>(*frames_, block_count);
}

BlockCacheStats BlockCache::stats() const { return frames_->stats(); }
uint64_t BlockCache::pinned_bytes() const { return frames_->pinned_bytes(); }
void BlockCache::set_capacity(uint64_t capacity_bytes) { frames_->set_capacity(capacity_bytes); }
void BlockCache::clear() { frames_->clear(); }
void BlockCache::reclaim() { frames_->shrink(); }

}  // namespace kvhost::engine
