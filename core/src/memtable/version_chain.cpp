#include "memtable/version_chain.hpp"

#include <cstring>
#include <memory>

#include "base/assert.hpp"

namespace kvhost::engine {

KeyVersion::Links KeyVersion::links_over(const KeyVersion* older) {
  const uint32_t depth = older->depth() + 1;
  const KeyVersion* landing = older->depth() % kLandings == 0 ? older : older->jump();
  if (depth % kLandings != 0 || !landing->has_links()) return {older, landing, depth, 0, 0};
  const Links& below = landing->links();
  const bool equal_strides =
      below.depth - below.jump_depth == below.jump_depth - below.second_jump_depth;
  if (!equal_strides) return {older, landing, depth, below.depth, below.jump_depth};
  const KeyVersion* far = below.jump;
  const uint32_t beyond = far->has_links() ? far->links().second_jump_depth : 0;
  return {older, far->jump(), depth, below.second_jump_depth, beyond};
}

const KeyVersion* make_version(char* memory, const Record& record, const KeyVersion* older) {
  KVHOST_ASSERT(older == nullptr || older->sequence() < record.sequence,
                "the versions of a key must be added to a memtable in ascending sequence order");
  KVHOST_ASSERT(record.value.size() <= UINT32_MAX, "a value is longer than 4 GiB");
  uint64_t flags = record.type == RecordType::kPut ? KeyVersion::kIsPut : 0;
  if (older != nullptr) {
    std::construct_at(reinterpret_cast<KeyVersion::Links*>(memory), KeyVersion::links_over(older));
    memory += sizeof(KeyVersion::Links);
    flags |= KeyVersion::kHasLinks;
  }
  if (record.expires_at_ms != 0) {
    std::construct_at(reinterpret_cast<uint64_t*>(memory), record.expires_at_ms);
    memory += sizeof(uint64_t);
    flags |= KeyVersion::kHasExpiry;
  }
  // Field by field: its end, which is padding, belongs to the value.
  auto* version = reinterpret_cast<KeyVersion*>(memory);
  version->sequence_and_flags_ = (record.sequence << 8) | flags;
  version->size_ = static_cast<uint32_t>(record.value.size());
  if (!record.value.empty()) {
    std::memcpy(memory + KeyVersion::kValueAt, record.value.data(), record.value.size());
  }
  return version;
}

}  // namespace kvhost::engine
