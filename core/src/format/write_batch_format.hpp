// The layout of an encoded WriteBatch, shared by its writer and its reader.
//
// Format:    docs/formats/batch.md
#pragma once

#include <cstdint>
#include <string_view>

#include "base/coding.hpp"
#include "kvhost/engine/write_batch.hpp"

namespace kvhost::engine::write_batch_format {

inline constexpr uint8_t kVersion = 1;
// Of a batch with a put that takes answers; readers of version 1 would store it without them.
inline constexpr uint8_t kVersionWithAnswers = 2;
// Of a batch with OpType::kExpire.
inline constexpr uint8_t kVersionWithExpire = 3;
// Of a batch with ConditionType::kVersionFloor.
inline constexpr uint8_t kVersionWithFloor = 4;
// Of a batch with kTryIncrementTag, a lease, or a later operation or condition.
inline constexpr uint8_t kVersionWithTry = 5;
// The tag of an increment with kFailsAlone. Other operations have their OpType as their tag.
inline constexpr uint8_t kTryIncrementTag = 6;
// In the flags of a put: its lease follows its expiry.
inline constexpr uint8_t kLeasedFlag = 8;
// The flags of a comparison.
inline constexpr uint8_t kNegatedFlag = 1;
inline constexpr uint8_t kRangeFlag = 2;
inline constexpr uint8_t kToEndFlag = 4;
// Leaves half of all sequence numbers for later writes.
inline constexpr uint64_t kFloorLimit = uint64_t{1} << 55;
// Version byte, count of operations, count of conditions.
inline constexpr std::size_t kOpCountAt = 1;
inline constexpr std::size_t kConditionCountAt = 5;
inline constexpr std::size_t kHeaderSize = 9;
// Set in the tag of a condition; the rest is its ConditionType.
inline constexpr uint8_t kConditionTag = 0x40;

constexpr bool expiry_has_value(Expiry::Kind kind) {
  return kind == Expiry::Kind::kAfter || kind == Expiry::Kind::kAt;
}

struct Header {
  uint32_t ops = 0;
  uint32_t conditions = 0;
};

// Checks the version; CORRUPTION or FORMAT_UNSUPPORTED.
Result<Header> read_header(std::string_view batch_bytes);

// The engine key that the batch names first, in `key`, which keeps its memory. Empty when there is
// none to be read: whoever reads the batch in earnest says why.
void read_first_key(std::string_view batch_bytes, std::string& key);

}  // namespace kvhost::engine::write_batch_format
