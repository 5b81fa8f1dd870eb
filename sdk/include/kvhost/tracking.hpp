// Tracked key spaces, for protocols that work with revisions. Such a space records facts about each
// key (kvh_key_facts), and its expired keys cause delete events. Calls on it set Call::is_tracked.
// Such a write completes when this node has applied it.
//
// Threads:   as Store.
// Lifetime:  as Store.
// Errors:    from() fails with NOT_SUPPORTED before ABI 1.2. For the calls, see their slots in
//            kvh_store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "kvhost/store.hpp"

namespace kvhost {

struct PinnedState {
  uint64_t snapshot = 0;  // for Call::snapshot; close it with Store::close_snapshot()
  uint64_t revision = 0;
};

class Tracking {
 public:
  static Result<Tracking> from(Store store) {
    if (KVH_HAS(store.table(), kvh_store, watch_progress)) return Tracking(store.table());
    return Status(StatusCode::NOT_SUPPORTED,
                  "tracked key spaces need plugin ABI 1.2; upgrade kvhost");
  }

  // The oldest revision that calls may name, or 0 if the space is not tracked.
  uint64_t tracked_from(uint32_t space) const { return table_->tracked_from(table_->self, space); }
  // The revision of this node's newest state.
  uint64_t last_revision() const { return table_->last_version(table_->self); }

  // Makes the call's space a tracked one, and raises tracked_from() to `from`. on_done(Status).
  template <typename OnDone>
  void track(const Call& call, uint64_t from, OnDone on_done) const {
    using State = detail::PendingCall<std::nullptr_t, OnDone>;
    const kvh_call raw = call.to_abi();
    detail::start_call(
        std::unique_ptr<State>(new State{nullptr, std::move(on_done), {}, {table_, call.session}}),
        [&](State& state, kvh_error* error) {
          return table_->track(table_->self, &raw, from, state.to_done(), error);
        });
  }

  // Pins the state that a read with this call would see. on_done(Status, PinnedState).
  template <typename OnDone>
  void pin(const Call& call, OnDone on_done) const {
    struct State {
      OnDone on_done;
      detail::CallOrigin origin;
      PinnedState pinned{};

      static void take(void* ctx, uint64_t snapshot, uint64_t version) noexcept {
        static_cast<State*>(ctx)->pinned = {snapshot, version};
      }
      static void done(void* ctx, int32_t code, const kvh_error* error) noexcept {
        detail::finish_call<State>(
            ctx, [&](State& self) { self.on_done(detail::read_status(code, error), self.pinned); });
      }
    };
    const kvh_call raw = call.to_abi();
    detail::start_call(
        std::unique_ptr<State>(new State{std::move(on_done), {table_, call.session}}),
        [&](State& state, kvh_error* error) {
          return table_->snapshot_pin(table_->self, &raw, {&State::take, &state},
                                      {&State::done, &state}, error);
        });
  }

 private:
  explicit Tracking(const kvh_store* table) : table_(table) {}

  const kvh_store* table_;
};

}  // namespace kvhost
