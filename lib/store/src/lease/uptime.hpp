// The spans of the store's time in which a leader accepted writes. Only this time ages a lease.
//
// 1. The spans are in order, are not empty, and do not touch.
// 2. No operation but add() raises the uptime since any moment, so none ends a lease early.
//
// Threads:   a value.
// Errors:    a malformed record, or one of another version, has no spans.
// Format:    docs/formats/side-records.md
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvhost::host {

class Uptime {
 public:
  static constexpr std::size_t kMostSpans = 64;

  static Uptime decode(std::string_view record);
  std::string encode() const;

  // Both add only the time after end_ms().
  void add(uint64_t from_ms, uint64_t to_ms);
  void add(const Uptime& later);
  void forget_before(uint64_t moment_ms);

  uint64_t between(uint64_t from_ms, uint64_t to_ms) const;
  uint64_t end_ms() const { return spans_.empty() ? 0 : spans_.back().to_ms; }

 private:
  struct Span {
    uint64_t from_ms = 0;
    uint64_t to_ms = 0;
  };

  void close_smallest_gap();

  std::vector<Span> spans_;
};

}  // namespace kvhost::host
