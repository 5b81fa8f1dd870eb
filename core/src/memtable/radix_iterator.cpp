#include "memtable/radix_iterator.hpp"

#include <algorithm>
#include <cstring>

#include "base/assert.hpp"
#include "format/key_head.hpp"

namespace kvhost::engine {

void RadixIterator::seek_to_first() {
  path_.clear();
  leaf_ = nullptr;
  if (const TreePointer root = tree_.root_.load(std::memory_order_acquire); root != 0) {
    descend_to_first(root);
  }
  take_newest();
}

void RadixIterator::seek_to_last() {
  path_.clear();
  leaf_ = nullptr;
  if (const TreePointer root = tree_.root_.load(std::memory_order_acquire); root != 0) {
    descend_to_last(root);
  }
  take_oldest();
}

void RadixIterator::seek(std::string_view key, SequenceNumber sequence) {
  go_to_leaf_from(key);
  if (leaf_ != nullptr && leaf_->key() == key) {
    const KeyVersion* visible =
        visible_version(leaf_->newest.load(std::memory_order_acquire), sequence);
    if (visible != nullptr) {
      show(visible);
      return;
    }
    next_leaf();
  }
  take_newest();
}

void RadixIterator::seek_for_prev(std::string_view key, SequenceNumber sequence) {
  go_to_leaf_from(key);
  if (leaf_ == nullptr) {
    seek_to_last();
    return;
  }
  step_back(leaf_->key() == key ? sequence : UINT64_MAX);
}

void RadixIterator::next() {
  KVHOST_ASSERT(valid(), "next() was called on an invalid iterator");
  if (const KeyVersion* older = version_->older(); older != nullptr) {
    show(older);
    return;
  }
  next_key();
}

void RadixIterator::next_key() {
  KVHOST_ASSERT(valid(), "next_key() was called on an invalid iterator");
  next_leaf();
  take_newest();
}

std::span<const Record> RadixIterator::next_batch() {
  // Each record is a miss of the cache, in vain if the walk ends before it: batches begin small.
  const std::size_t most = std::min(2 * batch_.size() + 1, kBatchRecords);
  batch_.clear();
  batch_.reserve(kBatchRecords);
  while (valid() && batch_.size() < most) {
    next();
    if (valid()) batch_.push_back(record_);
  }
  return batch_;
}

void RadixIterator::prev() {
  KVHOST_ASSERT(valid(), "prev() was called on an invalid iterator");
  step_back(version_->sequence() + 1);
}

// To the leaf's oldest version from `min_sequence` on, or else to the oldest of the previous leaf.
void RadixIterator::step_back(SequenceNumber min_sequence) {
  const KeyVersion* const newest = leaf_->newest.load(std::memory_order_acquire);
  if (const KeyVersion* found = oldest_version_from(newest, min_sequence)) return show(found);
  prev_leaf();
  take_oldest();
}

// The first leaf whose key is not below `key`, or null past the end.
void RadixIterator::go_to_leaf_from(std::string_view key) {
  path_.clear();
  leaf_ = nullptr;
  TreePointer at = tree_.root_.load(std::memory_order_acquire);
  std::size_t depth = 0;
  while (at != 0) {
    if (is_leaf(at)) {
      leaf_ = as_leaf(at);
      if (leaf_->key() < key) next_leaf();
      return;
    }
    const Node* node = as_node(at);
    const std::string_view prefix = node->prefix();
    const std::string_view rest = key.substr(depth);
    const int order = prefix.compare(rest.substr(0, prefix.size()));
    if (order > 0) return descend_to_first(at);
    if (order < 0) return next_leaf();
    depth += prefix.size();
    if (depth == key.size()) return descend_to_first(at);
    const uint8_t byte = static_cast<uint8_t>(key[depth]);
    path_.push_back({node, byte});
    const TreeSlot* slot = find_child(node, byte);
    if (slot == nullptr) return next_leaf();
    at = slot->load(std::memory_order_acquire);
    ++depth;
  }
}

void RadixIterator::descend_to_first(TreePointer at) {
  while (!is_leaf(at)) {
    const Node* node = as_node(at);
    prefetch_children(node);
    if (const Leaf* ending = node->terminal.load(std::memory_order_acquire); ending != nullptr) {
      path_.push_back({node, -1});
      leaf_ = ending;
      return;
    }
    const Child child = child_after(node, -1);
    path_.push_back({node, child.byte});
    at = child.pointer;
  }
  leaf_ = as_leaf(at);
}

void RadixIterator::descend_to_last(TreePointer at) {
  while (!is_leaf(at)) {
    const Node* node = as_node(at);
    prefetch_children(node);
    const Child child = child_before(node, 256);
    path_.push_back({node, child.byte});
    at = child.pointer;
  }
  leaf_ = as_leaf(at);
}

void RadixIterator::next_leaf() {
  leaf_ = nullptr;
  while (!path_.empty()) {
    Step& step = path_.back();
    const Child child = child_after(step.node, step.byte);
    if (child.byte >= 0) {
      step.byte = child.byte;
      return descend_to_first(child.pointer);
    }
    path_.pop_back();
  }
}

void RadixIterator::prev_leaf() {
  leaf_ = nullptr;
  while (!path_.empty()) {
    Step& step = path_.back();
    if (step.byte >= 0) {
      const Child child = child_before(step.node, step.byte);
      step.byte = child.byte;
      if (child.byte >= 0) return descend_to_last(child.pointer);
      leaf_ = step.node->terminal.load(std::memory_order_acquire);
      if (leaf_ != nullptr) return;
    }
    path_.pop_back();
  }
}

void RadixIterator::take_newest() {
  if (leaf_ == nullptr) {
    show_nothing();
    return;
  }
  show(leaf_->newest.load(std::memory_order_acquire));
}

void RadixIterator::take_oldest() {
  if (leaf_ == nullptr) {
    show_nothing();
    return;
  }
  show(oldest_version_from(leaf_->newest.load(std::memory_order_acquire), 0));
}

void RadixIterator::show(const KeyVersion* version) {
  version_ = version;
  record_.key = leaf_->key();
  record_.head = key_head(record_.key);
  record_.value = version->value();
  record_.sequence = version->sequence();
  record_.type = version->type();
  record_.expires_at_ms = version->expires_at_ms();
  current_ = &record_;
}

}  // namespace kvhost::engine
