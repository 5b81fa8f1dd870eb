// A ByteWriter that can refer to large payloads instead of copying them.
//
// Threads:   one.
// Lifetime:  borrows the buffer and the list of splices.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/byte_writer.hpp"
#include "protocol/entry.hpp"

namespace kvhost::leader_follower {

// Bytes that belong at offset `at` of a buffer, but were not copied into it.
struct Splice {
  std::size_t at = 0;
  Slice slice;
};

class SplicingWriter : public ByteWriter {
 public:
  SplicingWriter(std::string& buffer, std::vector<Splice>* splices)
      : ByteWriter(buffer), splices_(splices) {}

  // Like counted32(), but records a large slice as a splice if the caller collects them.
  void shared(const Slice& slice) {
    if (splices_ == nullptr || slice.bytes.size() < kSmallestSplice) return counted32(slice.bytes);
    u32(static_cast<uint32_t>(slice.bytes.size()));
    splices_->push_back({position(), slice});
  }

 private:
  static constexpr std::size_t kSmallestSplice = 256 << 10;

  std::vector<Splice>* splices_;
};

}  // namespace kvhost::leader_follower
