// The opaque `cursor` of GET /v1/kv: where the next page begins, with nothing kept at the node. It
// carries the rest of the range, so that it is enough by itself.
//
//   byte 0      format, 1
//   byte 1      bit 0: reverse; bit 1: the far bound is there; bit 2: the version is there
//   bytes 2–9   length of the last key, little endian
//   8 bytes     only in a read of the past: its version, little endian
//   …           the last key of the page before, then the far bound (the end, or the start if
//   reverse)
//
// Threads:   a value.
// Errors:    INVALID_ARGUMENT: not made by encode().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::http {

struct RangeCursor {
  bool reverse = false;
  std::string last_key;
  std::optional<std::string> bound;
  std::optional<uint64_t> at_version{};

  std::string encode() const;  // base64url
  static Result<RangeCursor> decode(std::string_view text);
};

}  // namespace kvhost::http
