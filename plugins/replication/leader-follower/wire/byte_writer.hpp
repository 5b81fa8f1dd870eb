// Appends little-endian numbers and counted bytes to a string.
//
// Threads:   one.
// Lifetime:  borrows the string.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/entry.hpp"

namespace kvhost::leader_follower {

static_assert(std::endian::native == std::endian::little,
              "the wire format requires a little-endian machine");

// Bytes that belong at offset `at` of a buffer, but were not copied into it.
struct Splice {
  std::size_t at = 0;
  Slice slice;
};

class ByteWriter {
 public:
  explicit ByteWriter(std::string& buffer, std::vector<Splice>* splices = nullptr)
      : buffer_(buffer), splices_(splices) {}

  void u8(uint8_t value) { buffer_.push_back(static_cast<char>(value)); }
  void u32(uint32_t value) { number(value); }
  void u64(uint64_t value) { number(value); }
  void raw(std::string_view bytes) { buffer_.append(bytes); }
  void counted(std::string_view bytes) {
    u32(static_cast<uint32_t>(bytes.size()));
    raw(bytes);
  }
  // Like counted(), but records a large slice as a splice if the caller collects them.
  void shared(const Slice& slice) {
    if (splices_ == nullptr || slice.bytes.size() < kSmallestSplice) return counted(slice.bytes);
    u32(static_cast<uint32_t>(slice.bytes.size()));
    splices_->push_back({buffer_.size(), slice});
  }

 private:
  static constexpr std::size_t kSmallestSplice = 256 << 10;

  template <typename T>
  void number(T value) {
    char bytes[sizeof(T)];
    std::memcpy(bytes, &value, sizeof(T));
    buffer_.append(bytes, sizeof(T));
  }
  std::string& buffer_;
  std::vector<Splice>* splices_;
};

}  // namespace kvhost::leader_follower
