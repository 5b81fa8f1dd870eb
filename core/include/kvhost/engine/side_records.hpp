// The records that the engine writes beside leased puts and the writes of tracked key spaces, and
// the reserved spaces that hold them. They follow all operations of their batch.
//
// Threads:   functions any.
// Lifetime:  returned views borrow the arguments.
// Errors:    a malformed record counts as absent.
// Format:    docs/formats/side-records.md
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/abi/store.h"
#include "kvhost/status.hpp"

namespace kvhost::engine {

// Only the spaces below this number can be tracked.
inline constexpr uint32_t kTrackableSpaces = 16;
inline constexpr uint32_t kLeaseSpace = 0xFFFFFFF1U;
// Its one record, under the empty key, says which spaces are tracked.
inline constexpr uint32_t kTrackingSpace = 0xFFFFFFF2U;
// It has the keys of `space`, each with its facts.
constexpr uint32_t facts_space(uint32_t space) { return 0xFFFFFE00U + space; }
// It has the expiring keys of `space`, in the order of their expiry.
constexpr uint32_t expiry_space(uint32_t space) { return 0xFFFFFD00U + space; }
// All of these spaces.
std::vector<uint32_t> side_spaces();
// For a request that needs `space` to be tracked.
Status not_tracked_error(uint32_t space);

std::string encode_key_facts(uint64_t version, const kvh_key_facts& facts);
// The facts of the put with this version. `record` is the key's in facts_space(), or empty. A
// record of another version is ignored.
kvh_key_facts key_facts(uint64_t version, std::string_view record);
// The version of the put that a side record belongs to, or 0.
uint64_t version_in(std::string_view side_record);

// The first byte of a key in kLeaseSpace. A leased put requires an open lease, and adds a member.
enum class LeaseRecord : char { kClosed = 'c', kOpen = 'o', kMember = 'x' };
// For kMember, it is the prefix of the lease's members.
std::string lease_key(LeaseRecord kind, int64_t lease);
int64_t lease_of(std::string_view lease_key);
std::string member_key(int64_t lease, uint32_t space, std::string_view key);

struct Member {
  uint32_t space = 0;
  std::string_view key;
};
Member member_of(std::string_view member_key);

// With an empty `key`, it precedes all keys that expire at this time.
std::string expiry_key(uint64_t expires_at_ms, std::string_view key);
std::string_view expiring_key_of(std::string_view expiry_key);

}  // namespace kvhost::engine
