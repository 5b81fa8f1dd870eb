// Lets a backup that a client waits for end the read that a verification has begun. Both need the
// target's lock, and one read may take minutes.
//
// Threads:   any.
#pragma once

#include <atomic>
#include <memory>
#include <thread>

namespace kvhost::backup {

class Precedence {
 public:
  // Returns the result of `take_lock`. Meanwhile, run_yielding() is asked to end.
  template <typename TakeLock>
  auto claim(const TakeLock& take_lock) {
    ++claims_;
    const Undo undo(this, [](Precedence* self) { --self->claims_; });
    return take_lock();
  }
  // Returns the result of `read`, which polls must_yield(). Requires the target's lock.
  template <typename Read>
  auto run_yielding(const Read& read) {
    reader_ = std::this_thread::get_id();
    const Undo undo(this, [](Precedence* self) { self->reader_ = std::thread::id(); });
    return read();
  }
  bool is_claimed() const { return claims_ != 0; }
  bool must_yield() const { return is_claimed() && reader_ == std::this_thread::get_id(); }

 private:
  using Undo = std::unique_ptr<Precedence, void (*)(Precedence*)>;

  std::atomic<int> claims_{0};
  std::atomic<std::thread::id> reader_;
};

}  // namespace kvhost::backup
