// Reads little-endian numbers and length-prefixed bytes from a message, never past its end.
//
// Threads:   one.
// Lifetime:  borrows the bytes, and returns views into them.
// Errors:    the reader remembers the first field that fails. Later reads return zero or an empty
//            view, so a decoder can read all its fields and then call finish() once.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>

#include "kvhost/result.hpp"

namespace kvhost {

// Every `field` argument is the name that an error message uses for the field.
class ByteReader {
  static_assert(std::endian::native == std::endian::little, "requires a little-endian machine");

 public:
  explicit ByteReader(std::string_view bytes) : bytes_(bytes) {}

  template <typename Integer>
  Integer number(const char* field) {
    static_assert(std::is_integral_v<Integer>);
    Integer value{};
    if (!has(field, sizeof(Integer))) return value;
    std::memcpy(&value, bytes_.data() + offset_, sizeof(Integer));
    offset_ += sizeof(Integer);
    return value;
  }
  uint8_t u8(const char* field) { return number<uint8_t>(field); }
  uint16_t u16(const char* field) { return number<uint16_t>(field); }
  uint32_t u32(const char* field) { return number<uint32_t>(field); }
  uint64_t u64(const char* field) { return number<uint64_t>(field); }
  int64_t i64(const char* field) { return number<int64_t>(field); }
  // One byte that must be 0 or 1.
  bool flag(const char* field) {
    const uint8_t value = u8(field);
    if (value > 1) refuse(field, "expected 0 or 1, found " + std::to_string(value));
    return value == 1;
  }

  std::string_view raw(const char* field, uint64_t length) {
    if (!has(field, length)) return {};
    const auto piece = bytes_.substr(offset_, length);
    offset_ += length;
    return piece;
  }
  // A length of 8, 16 or 32 bits, then that many bytes.
  std::string_view counted8(const char* field) { return raw(field, u8(field)); }
  std::string_view counted16(const char* field) { return raw(field, u16(field)); }
  std::string_view counted32(const char* field) { return raw(field, u32(field)); }
  // A copy of counted32().
  std::string text(const char* field) { return std::string(counted32(field)); }
  std::string_view rest() { return raw("rest", left()); }

  // Reads a 32-bit count of elements of at least `element_bytes` each. It fails if the rest of the
  // message cannot hold them, so the caller can safely allocate for the count.
  uint32_t count(const char* field, uint64_t element_bytes) {
    const uint32_t value = u32(field);
    return has(field, value * element_bytes) ? value : 0;
  }

  // Fails the reader because a field has an invalid value.
  void refuse(const char* field, std::string_view why) {
    if (ok()) problem_ = std::string(field) + ": " + std::string(why);
  }

  bool ok() const { return problem_.empty(); }
  std::size_t offset() const { return offset_; }
  std::size_t left() const { return bytes_.size() - offset_; }
  // Returns PROTOCOL_ERROR if a field failed or bytes are left. `message` names what was read.
  Status finish(std::string_view message) const {
    if (!ok()) return {StatusCode::PROTOCOL_ERROR, std::string(message) + ": " + problem_};
    if (left() == 0) return {};
    return {StatusCode::PROTOCOL_ERROR,
            std::string(message) + ": expected the message to end at byte " +
                std::to_string(offset_) + ", found " + std::to_string(left()) + " extra bytes"};
  }

 private:
  bool has(const char* field, uint64_t wanted) {
    if (!ok()) return false;
    if (wanted <= left()) return true;
    note_missing(field, wanted);
    return false;
  }
  // It is kept out of has(), so that the compiler inlines that.
  [[gnu::cold, gnu::noinline]] void note_missing(const char* field, uint64_t wanted) {
    problem_ = std::string(field) + " at byte " + std::to_string(offset_) + " needs " +
               std::to_string(wanted) + " bytes, but only " + std::to_string(left()) + " remain";
  }

  std::string_view bytes_;
  std::size_t offset_ = 0;
  std::string problem_;
};

}  // namespace kvhost
