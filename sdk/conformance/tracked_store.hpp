// A FakeStore that also has the slots of tracked key spaces, so that a transport that needs them
// can start. Every space counts as tracked and as having a history, but the facts of keys stay 0.
//
// Threads:   as FakeStore.
#pragma once

#include <cstdint>

#include "kvhost/testing/fake_store.hpp"

namespace kvhost::conformance {

class TrackedStore : public testing::FakeStore {
 public:
  using FakeStore::FakeStore;

  const kvh_store* tracked_table() const { return &tracked_table_; }

 private:
  static kvh_store add_slots(kvh_store table) {
    table.history_floor = [](void*, uint64_t* version, uint64_t* time_ms) noexcept -> uint32_t {
      *version = *time_ms = 0;
      return 1;
    };
    table.snapshot_pin = [](void* self, const kvh_call* call, kvh_snapshot_sink sink, kvh_done,
                            kvh_error* error) noexcept {
      uint64_t snapshot = 0;
      const int32_t code =
          static_cast<FakeStore*>(self)->table()->snapshot_open(self, call, &snapshot, error);
      if (code == KVH_OK) sink.fn(sink.ctx, snapshot, 1);
      return code;
    };
    table.track = [](void*, const kvh_call*, uint64_t, kvh_done, kvh_error*) noexcept -> int32_t {
      return KVH_OK;
    };
    table.tracked_from = [](void*, uint32_t) noexcept -> uint64_t { return 1; };
    table.last_version = [](void*) noexcept -> uint64_t { return 1; };
    table.watch_progress = [](void*, uint64_t, uint64_t) noexcept {};
    return table;
  }

  const kvh_store tracked_table_ = add_slots(*table());
};

}  // namespace kvhost::conformance
