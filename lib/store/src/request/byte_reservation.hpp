// Counts bytes that a call makes the node hold, for as long as the object lives.
//
// Threads:   any.
// Errors:    OVERLOADED if the bytes would exceed the limit. The first call always fits.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/result.hpp"
#include "kvhost/size_text.hpp"
#include "request/store_counters.hpp"

namespace kvhost::host {

class ByteReservation {
 public:
  using Counter = std::atomic<uint64_t> StoreCounters::*;

  // `what` continues "N bytes of".
  static Result<ByteReservation> take(std::shared_ptr<StoreCounters> counters, Counter counter,
                                      uint64_t bytes, uint64_t limit, const char* what) {
    const uint64_t before = ((*counters).*counter).fetch_add(bytes, std::memory_order_relaxed);
    ByteReservation reservation(std::move(counters), counter, bytes);
    if (before == 0 || before + bytes <= limit) return reservation;
    return Status(StatusCode::OVERLOADED, std::to_string(before) + " bytes of " + what +
                                              "; the limit is " + exact_size_text(limit));
  }
  ByteReservation(ByteReservation&&) = default;
  ByteReservation& operator=(ByteReservation&&) = delete;
  ~ByteReservation() {
    if (counters_ == nullptr) return;
    const uint64_t before = ((*counters_).*counter_).fetch_sub(bytes_);
    KVHOST_INVARIANT(before >= bytes_, "more bytes were released than were reserved");
  }
  uint64_t bytes() const { return bytes_; }

 private:
  ByteReservation(std::shared_ptr<StoreCounters> counters, Counter counter, uint64_t bytes)
      : counters_(std::move(counters)), counter_(counter), bytes_(bytes) {}

  std::shared_ptr<StoreCounters> counters_;
  Counter counter_;
  uint64_t bytes_;
};

}  // namespace kvhost::host
