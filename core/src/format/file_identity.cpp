#include "format/file_identity.hpp"

#include <array>

#include "base/secure_random.hpp"

namespace kvhost::engine {

FileIdentity FileIdentity::random() {
  // It is also the first counter of an encrypted table.
  std::array<uint64_t, 2> words{};
  fill_secure_random(words.data(), sizeof words);
  // A table stores the words as varints. With the top bit set, their length is fixed, so the same
  // records always make a file of the same size, and a policy makes the same decisions.
  constexpr uint64_t kTopBit = uint64_t{1} << 63;
  return {words[0] | kTopBit, words[1] | kTopBit};
}

std::string FileIdentity::to_string() const {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string text;
  text.reserve(32);
  for (const uint64_t half : {high, low}) {
    for (int shift = 60; shift >= 0; shift -= 4) text.push_back(kDigits[(half >> shift) & 15]);
  }
  return text;
}

}  // namespace kvhost::engine
