// One state of the store, which several reads of a flight can share.
//
// Threads:   as Flight.
// Lifetime:  it borrows the flight, and keeps the state until release() or its own end.
// Errors:    those of a read.
#pragma once

#include <cstdint>
#include <utility>

#include "session/flight.hpp"

namespace kvhost::resp {

class PinnedState {
 public:
  explicit PinnedState(Flight& flight) : flight_(flight) {}
  ~PinnedState() { release(); }
  PinnedState(const PinnedState&) = delete;
  PinnedState& operator=(const PinnedState&) = delete;

  // Pins the state that a read would see now. A `deadline_ns` of 0 is the node's default.
  Flight::Wait pin(uint64_t deadline_ns = 0) {
    release();
    kvh_call call = flight_.call_in(0);
    call.deadline_ns = deadline_ns;
    const auto take = [](void* ctx, uint64_t snapshot, uint64_t /*version*/) noexcept {
      *static_cast<uint64_t*>(ctx) = snapshot;
    };
    return flight_.call_with(call, &kvh_store::snapshot_pin, kvh_snapshot_sink{take, &snapshot_});
  }
  void release() {
    if (snapshot_ == 0) return;
    Session& session = flight_.session();
    const kvh_store& store = session.server().store;
    store.snapshot_close(store.self, session.store_session(), std::exchange(snapshot_, 0));
  }
  // For kvh_call.snapshot. It is 0 unless a state is pinned.
  uint64_t snapshot() const { return snapshot_; }

 private:
  Flight& flight_;
  uint64_t snapshot_ = 0;
};

}  // namespace kvhost::resp
