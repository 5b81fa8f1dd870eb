// Decides which requests of one connection may be in flight together, so that a pipeline has the
// same effect as its requests one after the other.
//
// 1. A read waits for earlier writes of its key, and a write for earlier reads of its key.
// 2. Blind writes overlap, because the store keeps the order of its calls. A write that reads first
//    waits for all earlier writes, and later writes wait for it.
// 3. A request that concerns everything runs alone.
//
// Threads:   one, the connection's.
// Limits:    keys are distinguished by six bits of their hash. A chance match only costs a wait.
#pragma once

#include <array>
#include <cstdint>

#include "kvhost/assert.hpp"

namespace kvhost::detail {

struct Touch {
  enum class Kind : uint8_t {
    kNothing,
    kRead,
    kWrite,   // blind
    kChange,  // reads, then writes
    kAll,
  };
  Kind kind = Kind::kNothing;
  bool is_wide = false;  // several keys
  uint8_t bucket = 0;    // below 64

  static uint8_t bucket_of(uint64_t hash) { return static_cast<uint8_t>(hash >> 58); }
};

class Conflicts {
 public:
  bool must_wait(Touch touch) const {
    if (alone_ != 0) return true;
    switch (touch.kind) {
      case Touch::Kind::kNothing:
        return false;
      case Touch::Kind::kRead:
        return wide_writes_ != 0 || (touch.is_wide ? writes_ != 0 : writes_of_[touch.bucket] != 0);
      case Touch::Kind::kWrite:
        return changes_ != 0 || reads_meet(touch);
      case Touch::Kind::kChange:
        return writes_ != 0 || reads_meet(touch);
      case Touch::Kind::kAll:
        return reads_ != 0 || writes_ != 0;
    }
    return true;
  }
  int reads() const { return reads_; }
  void begin(Touch touch) { change(touch, 1); }
  void end(Touch touch) {
    change(touch, -1);
    KVHOST_INVARIANT(alone_ >= 0 && reads_ >= 0 && writes_ >= 0 && changes_ >= 0,
                     "a request has ended that had not begun");
  }

 private:
  bool reads_meet(Touch touch) const {
    return wide_reads_ != 0 || (touch.is_wide ? reads_ != 0 : reads_of_[touch.bucket] != 0);
  }
  void change(Touch touch, int by) {
    switch (touch.kind) {
      case Touch::Kind::kNothing:
        return;
      case Touch::Kind::kAll:
        alone_ += by;
        return;
      case Touch::Kind::kRead:
        reads_ += by;
        (touch.is_wide ? wide_reads_ : reads_of_[touch.bucket]) += by;
        return;
      case Touch::Kind::kChange:
        changes_ += by;
        break;
      case Touch::Kind::kWrite:
        break;
    }
    writes_ += by;
    (touch.is_wide ? wide_writes_ : writes_of_[touch.bucket]) += by;
  }

  int reads_ = 0;
  int writes_ = 0;
  int wide_reads_ = 0;
  int wide_writes_ = 0;
  int changes_ = 0;
  int alone_ = 0;
  std::array<int, 64> reads_of_{};
  std::array<int, 64> writes_of_{};
};

}  // namespace kvhost::detail
