// Which key spaces are tracked, and from which revision on. It mirrors the record in
// kTrackingSpace, so that a write or a read need not look that up.
//
// Threads:   the leader of the writes calls publish(). Any thread may read.
// Errors:    decode() fails with CORRUPTION.
// Format:    docs/formats/side-records.md
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.hpp"
#include "kvhost/engine/side_records.hpp"
#include "kvhost/result.hpp"

namespace kvhost::engine {

struct TrackingRecord {
  std::array<uint64_t, kTrackableSpaces> from{};  // 0: the space is not tracked

  uint32_t mask() const {
    uint32_t bits = 0;
    for (uint32_t space = 0; space < kTrackableSpaces; ++space) {
      if (from.at(space) != 0) bits |= 1U << space;
    }
    return bits;
  }
  std::string encode() const {
    std::string bytes(1, kVersion);
    for (const uint64_t revision : from) append_varint64(bytes, revision);
    return bytes;
  }
  static Result<TrackingRecord> decode(std::string_view bytes) {
    Decoder input(bytes);
    const bool is_known = input.fixed8() == kVersion;
    TrackingRecord record;
    for (uint64_t& revision : record.from) revision = input.varint64();
    if (is_known && input.finished()) return record;
    return Status(StatusCode::CORRUPTION, "the record of the tracked key spaces is malformed");
  }

  static constexpr char kVersion = 1;
};

class TrackedSpaces {
 public:
  // Bit n is set if space n is tracked.
  uint32_t mask() const { return mask_.load(std::memory_order_acquire); }
  uint64_t from(uint32_t space) const {
    return space < kTrackableSpaces ? from_.at(space).load(std::memory_order_acquire) : 0;
  }
  TrackingRecord record() const {
    TrackingRecord copy;
    for (uint32_t space = 0; space < kTrackableSpaces; ++space) copy.from.at(space) = from(space);
    return copy;
  }
  void publish(const TrackingRecord& record) noexcept {
    for (uint32_t space = 0; space < kTrackableSpaces; ++space) from_[space] = record.from[space];
    mask_ = record.mask();
  }

 private:
  std::atomic<uint32_t> mask_{0};
  std::array<std::atomic<uint64_t>, kTrackableSpaces> from_{};
};

}  // namespace kvhost::engine
