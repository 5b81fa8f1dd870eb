// The pause after a step that has failed, which doubles with each failure.
//
// Threads:   a value.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvhost::host {

class Backoff {
 public:
  Backoff(int64_t first_ms, int64_t longest_ms) : first_ms_(first_ms), longest_ms_(longest_ms) {}

  void fail(int64_t now_ms) {
    pause_ms_ = std::clamp(2 * pause_ms_, first_ms_, longest_ms_);
    until_ms_ = now_ms + pause_ms_;
    ++failures_;
  }
  void reset() { *this = {first_ms_, longest_ms_}; }
  bool waits(int64_t now_ms) const { return failures_ != 0 && now_ms < until_ms_; }
  int64_t pause_ms() const { return pause_ms_; }
  uint64_t failures() const { return failures_; }

 private:
  int64_t first_ms_;
  int64_t longest_ms_;
  int64_t pause_ms_ = 0;
  int64_t until_ms_ = 0;
  uint64_t failures_ = 0;
};

}  // namespace kvhost::host
