// Walks a radix tree in internal order, both ways, while the writer goes on.
//
// Threads:   one; the tree's writer may be at work.
// Lifetime:  borrows the tree; records live as long as its arena.
// Errors:    none.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "format/record_iterator.hpp"
#include "memtable/radix_tree.hpp"

namespace kvhost::engine {

class RadixIterator final : public RecordIterator {
 public:
  explicit RadixIterator(const RadixTree& tree) : tree_(tree) { path_.reserve(32); }

  void seek_to_first() override;
  void seek_to_last() override;
  void seek(std::string_view key, SequenceNumber sequence) override;
  void seek_for_prev(std::string_view key, SequenceNumber sequence) override;
  void next() override;
  void prev() override;
  std::span<const Record> next_batch() override;
  // To the newest version of the next key. Requires valid().
  void next_key();
  Status status() const override { return Status::ok(); }

 private:
  // A node on the way to the leaf, and where the way left it: -1 at the key that ends there, else
  // the byte of the child. A byte, not a place, so that children added meanwhile do no harm.
  struct Step {
    const Node* node;
    int byte;
  };

  void go_to_leaf_from(std::string_view key);
  void descend_to_first(TreePointer at);
  void descend_to_last(TreePointer at);
  void next_leaf();
  void prev_leaf();
  void take_newest();
  void take_oldest();
  void step_back(SequenceNumber min_sequence);
  void show(const KeyVersion* version);
  void show_nothing() { current_ = nullptr; }

  const RadixTree& tree_;
  std::vector<Step> path_;
  const Leaf* leaf_ = nullptr;
  const KeyVersion* version_ = nullptr;  // shown, while valid
  Record record_;
  std::vector<Record> batch_;
};

}  // namespace kvhost::engine
