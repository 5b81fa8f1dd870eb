// The hash slots of the Redis Cluster protocol, and sets of them.
//
// Threads:   values and pure functions.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstdint>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/abi/shard.h"
#include "kvhost/result.hpp"

namespace kvhost {

inline constexpr uint32_t kSlotCount = KVH_SLOT_COUNT;

// The text between the first "{" and the next "}", or an empty view if the key has none.
constexpr std::string_view hash_tag(std::string_view key) {
  const std::size_t open = key.find('{');
  const std::size_t close = key.find('}', open);
  return close == std::string_view::npos ? std::string_view()
                                         : key.substr(open + 1, close - open - 1);
}

// The CRC-16/XMODEM of the key's hash tag, or of the whole key, modulo 16,384.
inline uint16_t key_slot(std::string_view key) {
  static constexpr auto kTable = [] {
    std::array<uint16_t, 256> table{};
    for (uint32_t byte = 0; byte < table.size(); ++byte) {
      uint32_t crc = byte << 8;
      for (int bit = 0; bit < 8; ++bit) crc = crc << 1 ^ ((crc & 0x8000) != 0 ? 0x1021 : 0);
      table[byte] = static_cast<uint16_t>(crc);
    }
    return table;
  }();
  const std::string_view tag = hash_tag(key);
  uint16_t crc = 0;
  for (const char byte : tag.empty() ? key : tag) {
    crc = static_cast<uint16_t>(crc << 8 ^ kTable[crc >> 8 ^ static_cast<unsigned char>(byte)]);
  }
  return crc % kSlotCount;
}

// Both ends are inclusive.
struct SlotRange {
  uint16_t first = 0;
  uint16_t last = 0;

  std::string to_string() const {
    return std::to_string(first) + (first == last ? "" : "-" + std::to_string(last));
  }
};

class SlotSet {
 public:
  SlotSet() = default;
  explicit SlotSet(const kvh_slots& bits) : bits_(bits) {}
  static SlotSet all() { return SlotSet().add({0, kSlotCount - 1}); }

  // Reads slots and ranges that are separated by commas, such as "0-99,512".
  static Result<SlotSet> parse(std::string_view text) {
    SlotSet set;
    for (const char* at = text.begin();; ++at) {
      SlotRange range;
      auto read = std::from_chars(at, text.end(), range.first);
      range.last = range.first;
      if (read.ec == std::errc() && read.ptr != text.end() && *read.ptr == '-') {
        read = std::from_chars(read.ptr + 1, text.end(), range.last);
      }
      at = read.ptr;
      if (read.ec != std::errc() || range.first > range.last || range.last >= kSlotCount ||
          (at != text.end() && *at != ',')) {
        return Status(StatusCode::INVALID_ARGUMENT,
                      "expected slots from 0 to 16383, such as 0-4095 or 7,100-199, found \"" +
                          std::string(text.substr(0, 100)) + "\"");
      }
      set.add(range);
      if (at == text.end()) return set;
    }
  }

  // Slots must be below kSlotCount.
  bool contains(uint32_t slot) const { return (bits_.words[slot / 64] >> slot % 64 & 1) != 0; }
  void add_slot(uint32_t slot) { bits_.words[slot / 64] |= uint64_t{1} << slot % 64; }
  SlotSet& add(SlotRange range) {
    for (uint32_t slot = range.first; slot <= range.last; slot = (slot | 63) + 1) {
      const uint32_t last = std::min<uint32_t>(slot | 63, range.last);
      bits_.words[slot / 64] |= ~uint64_t{0} << slot % 64 & ~uint64_t{0} >> (63 - last % 64);
    }
    return *this;
  }

  uint32_t count() const {
    int total = 0;
    for (const uint64_t word : bits_.words) total += std::popcount(word);
    return static_cast<uint32_t>(total);
  }
  bool empty() const { return *this == SlotSet(); }

  std::vector<SlotRange> ranges() const {
    std::vector<SlotRange> all;
    for (uint32_t word = 0; word < std::size(bits_.words); ++word) {
      // Adding the lowest bit clears the lowest run of ones.
      for (uint64_t rest = bits_.words[word]; rest != 0; rest &= rest + (rest & -rest)) {
        const int bit = std::countr_zero(rest);
        const auto slot = static_cast<uint16_t>(word * 64 + bit);
        if (all.empty() || all.back().last + 1 != slot) all.push_back({slot, slot});
        all.back().last = static_cast<uint16_t>(slot + std::countr_one(rest >> bit) - 1);
      }
    }
    return all;
  }
  // The form that parse() reads. It is empty for an empty set.
  std::string to_string() const {
    std::string text;
    for (const SlotRange range : ranges()) (text += text.empty() ? "" : ",") += range.to_string();
    return text;
  }

  const kvh_slots& to_abi() const { return bits_; }

  bool operator==(const SlotSet& other) const {
    return std::equal(std::begin(bits_.words), std::end(bits_.words),
                      std::begin(other.bits_.words));
  }
  SlotSet operator|(const SlotSet& other) const {
    return combined(other, [](uint64_t a, uint64_t b) { return a | b; });
  }
  SlotSet operator&(const SlotSet& other) const {
    return combined(other, [](uint64_t a, uint64_t b) { return a & b; });
  }
  SlotSet operator-(const SlotSet& other) const {
    return combined(other, [](uint64_t a, uint64_t b) { return a & ~b; });
  }

 private:
  template <typename Combine>
  SlotSet combined(const SlotSet& other, Combine combine) const {
    SlotSet set;
    std::transform(std::begin(bits_.words), std::end(bits_.words), std::begin(other.bits_.words),
                   std::begin(set.bits_.words), combine);
    return set;
  }

  kvh_slots bits_{};
};

}  // namespace kvhost
