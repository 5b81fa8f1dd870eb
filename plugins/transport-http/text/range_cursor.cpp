#include "text/range_cursor.hpp"

#include <cstdint>

#include "kvhost/base64.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"

namespace kvhost::http {
namespace {

constexpr uint8_t kFormat = 1;
constexpr uint8_t kReverse = 1;
constexpr uint8_t kHasBound = 2;
constexpr uint8_t kHasVersion = 4;

Status malformed() {
  return {StatusCode::INVALID_ARGUMENT,
          "the parameter \"cursor\" is not a valid cursor for this node; pass the previous page's "
          "next_cursor unchanged, or omit it to start again"};
}

}  // namespace

std::string RangeCursor::encode() const {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kFormat);
  writer.u8((reverse ? kReverse : 0) | (bound ? kHasBound : 0) | (at_version ? kHasVersion : 0));
  writer.u64(last_key.size());
  if (at_version) writer.u64(*at_version);
  bytes += last_key;
  if (bound) bytes += *bound;
  return encode_base64url(bytes);
}

Result<RangeCursor> RangeCursor::decode(std::string_view text) {
  const auto bytes = decode_base64url(text);
  if (!bytes) return malformed();
  ByteReader reader(*bytes);
  const uint8_t format = reader.u8("format");
  const uint8_t flags = reader.u8("flags");
  if (format != kFormat || (flags & ~(kReverse | kHasBound | kHasVersion)) != 0) return malformed();
  const uint64_t length = reader.u64("key length");
  RangeCursor cursor;
  cursor.reverse = (flags & kReverse) != 0;
  if ((flags & kHasVersion) != 0) cursor.at_version = reader.u64("version");
  cursor.last_key = reader.raw("key", length);
  if ((flags & kHasBound) != 0) cursor.bound = reader.rest();
  if (!reader.ok() || reader.left() != 0) return malformed();
  return cursor;
}

}  // namespace kvhost::http
