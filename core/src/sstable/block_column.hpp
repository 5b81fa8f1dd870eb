// A column of a data block: one little-endian number of a fixed width for each entry.
//
// Threads:   a view; any.
// Lifetime:  borrows the block's bytes, of which at least 16 must precede the column.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/coding.hpp"

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

namespace kvhost::engine {

// 0 if the column can be omitted, otherwise 1, 2, 3, 4 or 8.
inline uint8_t column_width(uint64_t largest) {
  const auto bytes = static_cast<uint8_t>((std::bit_width(largest) + 7) / 8);
  return bytes <= 4 ? bytes : 8;
}

class BlockColumn {
 public:
  BlockColumn() = default;
  BlockColumn(const char* data, uint8_t width) : data_(data), width_(width) {}

  uint8_t width() const { return width_; }
  const char* address(std::size_t entry) const { return data_ + entry * width_; }

  // Loads the eight bytes that end with the number, so that the width costs no branch.
  uint64_t operator[](std::size_t entry) const {
    return width_ == 0 ? 0 : load_fixed64(address(entry + 1) - 8) >> (64 - 8 * width_);
  }

  // Of the entries in [begin, end).
  uint64_t sum(std::size_t begin, std::size_t end) const {
    uint64_t total = 0;
#if defined(__SSE2__)
    if (width_ == 1) {
      const __m128i zero = _mm_setzero_si128();
      __m128i sums = zero;
      for (; end - begin >= kLanes; end -= kLanes) {
        sums += _mm_sad_epu8(lanes_before(end), zero);
      }
      const __m128i lane = _mm_setr_epi8(15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0);
      const __m128i is_wanted = _mm_cmplt_epi8(lane, _mm_set1_epi8(static_cast<char>(end - begin)));
      sums += _mm_sad_epu8(lanes_before(end) & is_wanted, zero);
      return static_cast<uint64_t>(sums[0] + sums[1]);
    }
#endif
    for (; begin < end; ++begin) total += (*this)[begin];
    return total;
  }

  // The last entry before `end` whose number is below `bound`. Requires that there is one.
  std::size_t last_below(std::size_t end, uint64_t bound) const {
#if defined(__SSE2__)
    if (width_ == 1 && bound <= UINT8_MAX) {
      for (;; end -= kLanes) {
        const unsigned hits = lanes_at_most(end, bound - 1);
        if (hits != 0) return end + std::bit_width(hits) - kLanes - 1;
      }
    }
#endif
    while ((*this)[--end] >= bound) {
    }
    return end;
  }

  // The first entry in [begin, end) whose number is at most `most`, or else `end`.
  std::size_t first_at_most(std::size_t begin, std::size_t end, uint64_t most) const {
#if defined(__SSE2__)
    if (width_ == 1 && most < UINT8_MAX) {
      for (; begin < end; begin += kLanes) {
        const std::size_t lanes = end - begin < kLanes ? end - begin : kLanes;
        const unsigned hits = lanes_at_most(begin + lanes, most) >> (kLanes - lanes);
        if (hits != 0) return begin + static_cast<unsigned>(std::countr_zero(hits));
      }
      return end;
    }
#endif
    while (begin < end && (*this)[begin] > most) ++begin;
    return begin;
  }

  // Calls `visit` for each of the first `count` entries that holds `byte`, until it returns true.
  // Requires the width 1.
  template <typename Visit>
  bool find_byte(std::size_t count, uint8_t byte, Visit visit) const {
#if defined(__SSE2__)
    const __m128i wanted = _mm_set1_epi8(static_cast<char>(byte));
    for (std::size_t begin = 0; begin < count; begin += kLanes) {
      const std::size_t lanes = count - begin < kLanes ? count - begin : kLanes;
      const __m128i equal = _mm_cmpeq_epi8(lanes_before(begin + lanes), wanted);
      unsigned hits = static_cast<unsigned>(_mm_movemask_epi8(equal)) >> (kLanes - lanes);
      for (; hits != 0; hits &= hits - 1) {
        if (visit(begin + static_cast<unsigned>(std::countr_zero(hits)))) return true;
      }
    }
#else
    for (std::size_t entry = 0; entry < count; ++entry) {
      if ((*this)[entry] == byte && visit(entry)) return true;
    }
#endif
    return false;
  }

 private:
#if defined(__SSE2__)
  static constexpr std::size_t kLanes = 16;
  __m128i lanes_before(std::size_t end) const {
    return _mm_loadu_si128(reinterpret_cast<const __m128i*>(data_ + end - kLanes));
  }
  // One bit for each of those lanes.
  unsigned lanes_at_most(std::size_t end, uint64_t most) const {
    const __m128i excess = _mm_subs_epu8(lanes_before(end), _mm_set1_epi8(static_cast<char>(most)));
    return static_cast<unsigned>(_mm_movemask_epi8(_mm_cmpeq_epi8(excess, _mm_setzero_si128())));
  }
#endif

  const char* data_ = nullptr;
  uint8_t width_ = 0;
};

}  // namespace kvhost::engine
