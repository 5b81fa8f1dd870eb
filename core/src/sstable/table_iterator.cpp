#include "sstable/table_iterator.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.hpp"

namespace kvhost::engine {

namespace {

// Entries before the end of a block at which the next one's slot and front are fetched.
constexpr std::size_t kSlotAhead = 8;
constexpr std::size_t kBlockAhead = 4;
// Entries ahead of a step whose values are fetched.
constexpr std::size_t kValuesAhead = 3;
constexpr std::size_t kFirstBatch = 4;
// Bytes behind the prefix that a key has room for from the beginning.
constexpr std::size_t kUsualSuffix = 32;

}  // namespace

void TableIterator::seek_to_first() {
  status_ = Status::ok();
  if (go_to_block(0)) show(0);
}

void TableIterator::seek_to_last() {
  status_ = Status::ok();
  const std::size_t blocks = table_.fences().blocks();
  if (go_to_block(blocks == 0 ? kNoBlock : blocks - 1)) show(block_.entries() - 1);
}

void TableIterator::seek(std::string_view key, SequenceNumber sequence) {
  prepare_seek(key);
  finish_seek(key, sequence);
}

void TableIterator::prepare_seek(std::string_view key) {
  current_ = nullptr;
  prepared_index_ = table_.fences().blocks() == 0 ? kNoBlock : table_.fences().find(key);
  table_.prefetch_slot(prepared_index_);
}

void TableIterator::prefetch_seek() {
  if (prepared_index_ == kNoBlock || prepared_index_ == block_index_) return;
  if (table_.seems_cached(prepared_index_)) return table_.prefetch_block(prepared_index_);
  // The device then reads the blocks of all runs at the same time.
  const BlockHandle handle = table_.fences().handle(prepared_index_);
  table_.file().will_need(handle.offset, handle.size);
}

void TableIterator::finish_seek(std::string_view key, SequenceNumber sequence) {
  status_ = Status::ok();
  walked_ = 0;
  for (std::size_t index = prepared_index_; go_to_block(index); ++index) {
    const std::size_t entry = block_.lower_bound(key, sequence);
    if (entry == block_.entries()) continue;
    block_.prefetch(entry);
    for (std::size_t ahead = 1; ahead <= kValuesAhead; ++ahead) prefetch_value(entry + ahead);
    if (block_.entries() - entry < kBlockAhead) table_.prefetch_block(index + 1);
    return show(entry);
  }
}

void TableIterator::seek_for_prev(std::string_view key, SequenceNumber sequence) {
  seek(key, sequence);
  if (!status_.is_ok()) return;
  if (!valid()) return seek_to_last();
  if (record_.sequence != sequence || record_.key != key) prev();
}

void TableIterator::next() {
  KVHOST_ASSERT(valid(), "next() was called on an invalid iterator");
  ++walked_;
  if (entry_ + 1 < block_.entries()) {
    // Near the end of a block the front of the next one is fetched, its slot before.
    const std::size_t left = block_.entries() - entry_;
    if (left == kSlotAhead) table_.prefetch_slot(block_index_ + 1);
    if (left == kBlockAhead) table_.prefetch_block(block_index_ + 1);
    prefetch_value(entry_ + 1 + kValuesAhead);
    return show(entry_ + 1);
  }
  if (!go_to_block(block_index_ + 1)) return;
  for (std::size_t entry = 0; entry <= kValuesAhead; ++entry) prefetch_value(entry);
  show(0);
}

std::span<const Record> TableIterator::next_batch() {
  std::size_t first = entry_ + 1;
  if (!status_.is_ok()) return {};
  if (first == block_.entries()) {
    if (!go_to_block(block_index_ + 1)) return {};
    first = 0;
  }
  // A walk is likely to go as far again as it has come; what is decoded beyond its end is in vain.
  const std::size_t wanted = std::min(walked_ + kFirstBatch, kBatchRecords);
  if (first + wanted >= block_.entries()) {
    table_.prefetch_block(block_index_ + 1);
    table_.prefetch_slot(block_index_ + 2);
  }
  const std::span<const Record> records = batch_.decode(block_, first, wanted);
  entry_ = first + records.size() - 1;
  walked_ += records.size();
  return records;
}

void TableIterator::prev() {
  KVHOST_ASSERT(valid(), "prev() was called on an invalid iterator");
  if (entry_ > kValuesAhead) block_.prefetch(entry_ - 1 - kValuesAhead);
  if (entry_ == kBlockAhead) table_.prefetch_block(block_index_ - 1);
  if (entry_ > 0) return show(entry_ - 1);
  if (go_to_block(block_index_ == 0 ? kNoBlock : block_index_ - 1)) show(block_.entries() - 1);
}

bool TableIterator::go_to_block(std::size_t index) {
  current_ = nullptr;
  if (index >= table_.fences().blocks()) return false;
  if (index == block_index_) return true;
  status_ = load(index);
  block_index_ = status_.is_ok() ? index : kNoBlock;
  return status_.is_ok();
}

std::size_t TableIterator::steps_before(std::optional<std::string_view> bound) const {
  const std::size_t end = bound ? block_.lower_bound(*bound, kMaxSequence) : block_.entries();
  return end > entry_ ? end - entry_ - 1 : 0;
}

Status TableIterator::load(std::size_t index) {
  if (options_.readahead_bytes > 0) {
    if (!options_.fill_cache) return load_from_chunk(index);
    read_ahead(index);
  }
  KVHOST_TRY_ASSIGN(pin_, table_.load_block(index, options_.fill_cache));
  adopt(pin_.view());
  return Status::ok();
}

// Whole runs of blocks are read at once while the walk goes forward.
Status TableIterator::load_from_chunk(std::size_t index) {
  const BlockHandle handle = table_.fences().handle(index);
  const bool is_here = chunk_.size() > 0 && handle.offset >= chunk_begin_ &&
                       handle.offset + handle.size <= chunk_begin_ + chunk_.size();
  if (!is_here) {
    const bool goes_forward = block_index_ == kNoBlock || index == block_index_ + 1;
    const uint64_t left = table_.footer().data_end - handle.offset;
    const uint64_t ahead = goes_forward ? std::min<uint64_t>(options_.readahead_bytes, left) : 0;
    // Views into the former chunk end here.
    block_index_ = kNoBlock;
    chunk_ = BlockBuffer();
    pin_.reset();
    KVHOST_TRY_ASSIGN(chunk_, table_.read({handle.offset, std::max(handle.size, ahead)}));
    chunk_begin_ = handle.offset;
  }
  const std::string_view stored = chunk_.view().substr(handle.offset - chunk_begin_, handle.size);
  KVHOST_TRY_ASSIGN(OpenedBlock opened, table_.open_data_block(stored, index));
  if (opened.codec == Codec::kNone) {
    adopt(opened.payload);
  } else {
    pin_ = PinnedBlock(std::move(opened.decompressed));
    adopt(pin_.view());
  }
  return Status::ok();
}

void TableIterator::read_ahead(std::size_t index) {
  const uint64_t offset = table_.fences().handle(index).offset;
  const uint64_t end = table_.footer().data_end;
  if (index != block_index_ + 1 || offset < asked_until_ || asked_until_ >= end) return;
  const uint64_t length = std::min<uint64_t>(options_.readahead_bytes, end - offset);
  table_.file().will_need(offset, length);
  asked_until_ = offset + length;
}

void TableIterator::adopt(std::string_view payload) {
  block_index_ = kNoBlock;  // the former block is gone, even if no room for the key can be had
  block_ = DataBlock(payload);
  const std::string_view prefix = block_.prefix();
  if (key_.size() < prefix.size() + kUsualSuffix) key_.resize(prefix.size() + 2 * kUsualSuffix);
  prefix.copy(key_.data(), prefix.size());
  prefix_head_ = key_head(prefix);
}

void TableIterator::show(std::size_t entry) {
  const std::size_t size = block_.key_size(entry);
  // The head is stored whole, also where the key ends within it.
  if (key_.size() < size + kHeadBytes) key_.resize(size + kHeadBytes);
  block_.store_suffix(entry, key_.data());
  entry_ = entry;
  record_ = block_.record(entry, {key_.data(), size}, prefix_head_);
  current_ = &record_;
}

}  // namespace kvhost::engine
