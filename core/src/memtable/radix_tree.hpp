// The memtable's index: an adaptive radix tree (Leis, Kemper, Neumann: "The Adaptive Radix Tree",
// ICDE 2013) from key to version chain. Keys are any bytes, a key may be a prefix of another, and
// nothing recurses, however long they are.
//
// Threads:   one writer; find() and the iterator any number at the same time, without locks.
// Lifetime:  borrows the arenas, where all of it lies.
#pragma once

#include <atomic>
#include <span>
#include <string_view>
#include <vector>

#include "base/arena.hpp"
#include "format/record.hpp"
#include "memtable/radix_node.hpp"
#include "memtable/version_chain.hpp"

namespace kvhost::engine {

class RadixTree {
 public:
  // Inner nodes have an arena of their own: apart from keys and values they fill few pages, which
  // the processor finds without walking its page tables.
  RadixTree(Arena& nodes, Arena& records) : nodes_(nodes), records_(records) {}
  RadixTree(const RadixTree&) = delete;
  RadixTree& operator=(const RadixTree&) = delete;

  // Puts the record on top of its key's chain.
  void insert(const Record& record);
  // The leaf of `key`, or null.
  const Leaf* find(std::string_view key) const;
  // On the way to where a key is or belongs.
  struct Walk {
    std::string_view key;
    TreePointer at = 0;
    std::size_t depth = 0;
  };
  Walk begin_walk(std::string_view key) const;
  // Goes one node further and has what the next step reads fetched, so that its caller can do
  // something else meanwhile. False at the end: the key's newest version is on its way. Harmless
  // afterwards.
  static bool step(Walk& walk);
  // find() for each of `keys`: their walks wait for memory together.
  std::vector<const Leaf*> find_together(std::span<const std::string_view> keys) const;
  // The same walks, to bring near what insert() will touch.
  void prefetch(std::span<const std::string_view> keys) const;

 private:
  friend class RadixIterator;

  Leaf* make_leaf(const Record& record);
  void add_version(Leaf* leaf, const Record& record);
  void split_leaf(TreeSlot* slot, Leaf* existing, std::size_t depth, const Record& record);
  void split_prefix(TreeSlot* slot, Node* node, std::size_t matched, std::size_t depth,
                    const Record& record);
  void attach(Node* node, std::size_t depth, Leaf* leaf);

  Arena& nodes_;
  Arena& records_;
  TreeSlot root_{0};
};

}  // namespace kvhost::engine
