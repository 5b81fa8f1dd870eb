// Appends little-endian numbers and length-prefixed bytes to a string, for ByteReader to read.
//
// Threads:   one.
// Lifetime:  borrows the string.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>

namespace kvhost {

class ByteWriter {
  static_assert(std::endian::native == std::endian::little, "requires a little-endian machine");

 public:
  explicit ByteWriter(std::string& buffer) : buffer_(buffer) {}

  template <typename Integer>
  void number(Integer value) {
    static_assert(std::is_integral_v<Integer>);
    char bytes[sizeof(Integer)];
    std::memcpy(bytes, &value, sizeof(Integer));
    buffer_.append(bytes, sizeof(Integer));
  }
  void u8(uint8_t value) { buffer_.push_back(static_cast<char>(value)); }
  void u16(uint16_t value) { number(value); }
  void u32(uint32_t value) { number(value); }
  void u64(uint64_t value) { number(value); }
  void i64(int64_t value) { number(value); }

  void raw(std::string_view bytes) { buffer_.append(bytes); }
  // A length of 8, 16 or 32 bits, then the bytes. The caller must check that the length fits.
  void counted8(std::string_view bytes) {
    u8(static_cast<uint8_t>(bytes.size()));
    raw(bytes);
  }
  void counted16(std::string_view bytes) {
    u16(static_cast<uint16_t>(bytes.size()));
    raw(bytes);
  }
  void counted32(std::string_view bytes) {
    u32(static_cast<uint32_t>(bytes.size()));
    raw(bytes);
  }

  // The offset of the next byte, for a field that is filled in later with overwrite_*().
  std::size_t position() const { return buffer_.size(); }
  void overwrite_u8(std::size_t offset, uint8_t value) {
    buffer_[offset] = static_cast<char>(value);
  }
  void overwrite_u32(std::size_t offset, uint32_t value) {
    std::memcpy(buffer_.data() + offset, &value, sizeof(value));
  }

 private:
  std::string& buffer_;
};

}  // namespace kvhost
