// The versions of one key, newest first, as they lie in the memtable's arena.
//
// Threads:   one writer makes and publishes versions; readers follow them without locks. A version
//            never changes once it is published.
// Lifetime:  that of the arena.
#pragma once

#include <atomic>
#include <cstdint>
#include <string_view>

#include "base/arena.hpp"
#include "format/record.hpp"

namespace kvhost::engine {

// Most keys have one version that never expires, so what others need beside it lies in front of it,
// where it is there at all: the links, then the expiry.
class KeyVersion {
 public:
  // The next older one, or null.
  const KeyVersion* older() const { return has_links() ? links().older : nullptr; }
  // Down the chain: to the next landing, and from a landing far on after the skew-binary rule, so
  // that any version is reached in O(log n) steps. The oldest version leads to itself.
  const KeyVersion* jump() const { return has_links() ? links().jump : this; }

  SequenceNumber sequence() const { return sequence_and_flags_ >> 8; }
  RecordType type() const {
    return (sequence_and_flags_ & kIsPut) != 0 ? RecordType::kPut : RecordType::kTombstone;
  }
  uint64_t expires_at_ms() const { return has_expiry() ? *expiry() : 0; }
  std::string_view value() const { return {reinterpret_cast<const char*>(this) + kValueAt, size_}; }

 private:
  friend std::size_t version_size(const Record& record, const KeyVersion* older);
  friend const KeyVersion* make_version(char* memory, const Record& record,
                                        const KeyVersion* older);

  // The depth of a version is how many lie below it; every eighth is a landing. Landings keep the
  // depths of where their jumps lead, so that a new version mostly reads none but the one below it.
  struct Links {
    const KeyVersion* older;
    const KeyVersion* jump;
    uint32_t depth;
    uint32_t jump_depth;
    uint32_t second_jump_depth;  // of jump->jump()
  };
  static constexpr uint32_t kLandings = 8;
  static constexpr uint64_t kIsPut = 1;
  static constexpr uint64_t kHasLinks = 2;
  static constexpr uint64_t kHasExpiry = 4;
  // The value's bytes follow the fields directly.
  static constexpr std::size_t kValueAt = sizeof(uint64_t) + sizeof(uint32_t);

  bool has_links() const { return (sequence_and_flags_ & kHasLinks) != 0; }
  bool has_expiry() const { return (sequence_and_flags_ & kHasExpiry) != 0; }
  const uint64_t* expiry() const { return reinterpret_cast<const uint64_t*>(this) - 1; }
  const Links& links() const {
    const auto* end = reinterpret_cast<const char*>(this) - (has_expiry() ? sizeof(uint64_t) : 0);
    return *(reinterpret_cast<const Links*>(end) - 1);
  }

  uint32_t depth() const { return has_links() ? links().depth : 0; }
  static Links links_over(const KeyVersion* older);

  uint64_t sequence_and_flags_;
  uint32_t size_;  // of the value
};

// The key of a radix tree's leaf and its chain.
struct Leaf {
  std::atomic<const KeyVersion*> newest;
  uint32_t key_size;

  // The key's bytes follow the fields directly.
  std::string_view key() const { return {reinterpret_cast<const char*>(&key_size + 1), key_size}; }
};

inline constexpr std::size_t kLeafKeyOffset =
    sizeof(std::atomic<const KeyVersion*>) + sizeof(uint32_t);

// Bytes that a version on top of `older` (null for the first) takes, to be had from the arena with
// alignment 8.
inline std::size_t version_size(const Record& record, const KeyVersion* older) {
  return (older != nullptr ? sizeof(KeyVersion::Links) : 0) +
         (record.expires_at_ms != 0 ? sizeof(uint64_t) : 0) + KeyVersion::kValueAt +
         record.value.size();
}

// Writes it into `memory`.
const KeyVersion* make_version(char* memory, const Record& record, const KeyVersion* older);

// The newest version at or below `newest` with a number not above `max_sequence`, or null.
inline const KeyVersion* visible_version(const KeyVersion* newest, SequenceNumber max_sequence) {
  const KeyVersion* at = newest;
  while (at != nullptr && at->sequence() > max_sequence) {
    const KeyVersion* far = at->jump();
    at = far != at && far->sequence() > max_sequence ? far : at->older();
  }
  return at;
}

// The oldest version at or below `newest` with a number of at least `min_sequence`, or null.
inline const KeyVersion* oldest_version_from(const KeyVersion* newest,
                                             SequenceNumber min_sequence) {
  if (newest->sequence() < min_sequence) return nullptr;
  const KeyVersion* at = newest;
  while (at->older() != nullptr && at->older()->sequence() >= min_sequence) {
    at = at->jump()->sequence() >= min_sequence ? at->jump() : at->older();
  }
  return at;
}

}  // namespace kvhost::engine
