#include "memtable/radix_tree.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <utility>

#include "base/assert.hpp"
#include "base/prefetch.hpp"

namespace kvhost::engine {
namespace {

std::size_t common_prefix(std::string_view a, std::string_view b) {
  const std::size_t limit = std::min(a.size(), b.size());
  std::size_t same = 0;
  while (same < limit && a[same] == b[same]) ++same;
  return same;
}

uint8_t byte_at(std::string_view key, std::size_t at) { return static_cast<uint8_t>(key[at]); }

// Walks that are under way together.
constexpr std::size_t kWalks = 32;

// Calls arrive(index, leaf) for each key whose walk ends at a leaf, which may be another key's.
template <typename Arrive>
void walk_together(const RadixTree& tree, std::span<const std::string_view> keys, Arrive arrive) {
  std::array<RadixTree::Walk, kWalks> walks;
  for (std::size_t first = 0; first < keys.size(); first += kWalks) {
    const std::size_t count = std::min(keys.size() - first, kWalks);
    for (std::size_t i = 0; i < count; ++i) walks[i] = tree.begin_walk(keys[first + i]);
    for (bool goes_on = true; std::exchange(goes_on, false);) {
      for (std::size_t i = 0; i < count; ++i) {
        if (is_leaf(walks[i].at)) arrive(first + i, as_leaf(walks[i].at));
        goes_on |= RadixTree::step(walks[i]);
      }
    }
  }
}

}  // namespace

const Leaf* RadixTree::find(std::string_view key) const {
  TreePointer at = root_.load(std::memory_order_acquire);
  std::size_t depth = 0;
  while (at != 0) {
    if (is_leaf(at)) {
      const Leaf* leaf = as_leaf(at);
      return leaf->key() == key ? leaf : nullptr;
    }
    // Prefixes are skipped unread: the leaf's whole key is compared in the end.
    const Node* node = as_node(at);
    depth += node->prefix_size;
    if (depth >= key.size()) {
      const Leaf* leaf = node->terminal.load(std::memory_order_acquire);
      return leaf != nullptr && leaf->key() == key ? leaf : nullptr;
    }
    const TreeSlot* slot = find_child(node, byte_at(key, depth));
    if (slot == nullptr) return nullptr;
    at = slot->load(std::memory_order_acquire);
    ++depth;
  }
  return nullptr;
}

RadixTree::Walk RadixTree::begin_walk(std::string_view key) const {
  return {key, root_.load(std::memory_order_acquire), 0};
}

bool RadixTree::step(Walk& walk) {
  const TreePointer at = std::exchange(walk.at, 0);
  if (at == 0) return false;
  if (is_leaf(at)) {
    prefetch_line(as_leaf(at)->newest.load(std::memory_order_relaxed));
    return false;
  }
  const Node* const node = as_node(at);
  walk.depth += node->prefix_size;
  if (walk.depth >= walk.key.size()) {
    const Leaf* const leaf = node->terminal.load(std::memory_order_acquire);
    if (leaf != nullptr) walk.at = pointer_to(leaf);
  } else if (const TreeSlot* slot = find_child(node, byte_at(walk.key, walk.depth++))) {
    walk.at = slot->load(std::memory_order_acquire);
  }
  if (walk.at == 0) return false;
  const char* const next = is_leaf(walk.at) ? reinterpret_cast<const char*>(as_leaf(walk.at))
                                            : reinterpret_cast<const char*>(as_node(walk.at));
  prefetch_line(next);
  prefetch_line(next + 64);
  // All of a small node: which of its lines is wanted is known when the first has come.
  if (!is_leaf(walk.at)) prefetch_line(next + 128);
  return true;
}

std::vector<const Leaf*> RadixTree::find_together(std::span<const std::string_view> keys) const {
  std::vector<const Leaf*> leaves(keys.size());
  walk_together(*this, keys, [&](std::size_t index, const Leaf* leaf) {
    if (leaf->key() == keys[index]) leaves[index] = leaf;
  });
  return leaves;
}

void RadixTree::prefetch(std::span<const std::string_view> keys) const {
  walk_together(*this, keys, [](std::size_t, const Leaf*) {});
}

void RadixTree::insert(const Record& record) {
  const std::string_view key = record.key;
  TreeSlot* slot = &root_;
  std::size_t depth = 0;
  for (;;) {
    const TreePointer at = slot->load(std::memory_order_relaxed);
    if (at == 0) {
      slot->store(pointer_to(make_leaf(record)), std::memory_order_release);
      return;
    }
    if (is_leaf(at)) {
      if (as_leaf(at)->key() == key) return add_version(as_leaf(at), record);
      return split_leaf(slot, as_leaf(at), depth, record);
    }
    Node* node = as_node(at);
    const std::string_view prefix = node->prefix();
    const std::size_t matched = common_prefix(prefix, key.substr(depth));
    if (matched < prefix.size()) return split_prefix(slot, node, matched, depth, record);
    depth += matched;
    if (depth == key.size()) {
      if (Leaf* leaf = node->terminal.load(std::memory_order_relaxed); leaf != nullptr) {
        return add_version(leaf, record);
      }
      node->terminal.store(make_leaf(record), std::memory_order_release);
      return;
    }
    const TreeSlot* child = find_child(node, byte_at(key, depth));
    if (child == nullptr) {
      if (is_full(node)) {
        node = grown(nodes_, node);
        add_child(node, byte_at(key, depth), pointer_to(make_leaf(record)));
        slot->store(pointer_to(node), std::memory_order_release);
      } else {
        add_child(node, byte_at(key, depth), pointer_to(make_leaf(record)));
      }
      return;
    }
    slot = const_cast<TreeSlot*>(child);
    ++depth;
  }
}

Leaf* RadixTree::make_leaf(const Record& record) {
  KVHOST_ASSERT(record.key.size() <= UINT32_MAX, "a key is longer than 4 GiB");
  // Key and first version lie together: what a lookup reads is one run of memory.
  const std::size_t version_at = (kLeafKeyOffset + record.key.size() + 7) & ~std::size_t{7};
  char* memory = records_.allocate(version_at + version_size(record, nullptr), alignof(Leaf));
  Leaf* leaf = std::construct_at(reinterpret_cast<Leaf*>(memory));
  leaf->key_size = static_cast<uint32_t>(record.key.size());
  if (!record.key.empty()) {
    std::memcpy(memory + kLeafKeyOffset, record.key.data(), record.key.size());
  }
  leaf->newest.store(make_version(memory + version_at, record, nullptr), std::memory_order_relaxed);
  records_.fetch_ahead(version_at + version_size(record, nullptr));
  return leaf;
}

void RadixTree::add_version(Leaf* leaf, const Record& record) {
  const KeyVersion* older = leaf->newest.load(std::memory_order_relaxed);
  char* memory = records_.allocate(version_size(record, older), alignof(KeyVersion));
  leaf->newest.store(make_version(memory, record, older), std::memory_order_release);
}

// Two leaves meet in one slot: a node over what their keys share takes it.
void RadixTree::split_leaf(TreeSlot* slot, Leaf* existing, std::size_t depth,
                           const Record& record) {
  Leaf* leaf = make_leaf(record);
  const std::size_t shared =
      common_prefix(existing->key().substr(depth), leaf->key().substr(depth));
  Node* node = make_node(nodes_, existing->key().substr(depth, shared));
  attach(node, depth + shared, existing);
  attach(node, depth + shared, leaf);
  slot->store(pointer_to(node), std::memory_order_release);
}

// The key leaves a node's prefix in its middle: a node over the part that is shared takes the slot.
void RadixTree::split_prefix(TreeSlot* slot, Node* node, std::size_t matched, std::size_t depth,
                             const Record& record) {
  const std::string_view prefix = node->prefix();
  Node* above = make_node(nodes_, prefix.substr(0, matched));
  add_child(above, byte_at(prefix, matched),
            pointer_to(with_prefix(nodes_, node, prefix.substr(matched + 1))));
  attach(above, depth + matched, make_leaf(record));
  slot->store(pointer_to(above), std::memory_order_release);
}

void RadixTree::attach(Node* node, std::size_t depth, Leaf* leaf) {
  const std::string_view key = leaf->key();
  if (key.size() == depth) {
    node->terminal.store(leaf, std::memory_order_release);
  } else {
    add_child(node, byte_at(key, depth), pointer_to(leaf));
  }
}

}  // namespace kvhost::engine
