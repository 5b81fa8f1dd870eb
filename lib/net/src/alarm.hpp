// A timer for deadlines that mostly move later. It is set again only for an earlier time, so it may
// ring early, and its owner then sets it for what is still due.
//
// Threads:   its loop's.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <utility>

namespace kvhost::net {

inline constexpr uint64_t kNever = UINT64_MAX;

inline uint64_t steady_ns() {
  return static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch() /
                               std::chrono::nanoseconds(1));
}

class Alarm {
 public:
  explicit Alarm(boost::asio::io_context& context) : timer_(context) {}

  bool rings_by(uint64_t at_ns) const { return at_ns_ <= at_ns; }
  // `ring` must keep this object alive.
  template <typename Ring>
  void set(uint64_t at_ns, Ring ring) {
    if (rings_by(at_ns)) return;
    timer_.expires_at(std::chrono::steady_clock::time_point(std::chrono::nanoseconds(at_ns)));
    timer_.async_wait([this, ring = std::move(ring)](boost::system::error_code cancelled) {
      if (cancelled) return;
      at_ns_ = kNever;
      ring();
    });
    at_ns_ = at_ns;
  }
  void cancel() { timer_.cancel(); }

 private:
  boost::asio::steady_timer timer_;
  uint64_t at_ns_ = kNever;
};

}  // namespace kvhost::net
