// The past states of a FakeStore. It copies all data for each batch, so it suits small tests only.
//
// Threads:   one; FakeStore guards it.
// Errors:    those of a node's reads of the past.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/testing/model_data.hpp"

namespace kvhost::testing {

class FakeHistory {
 public:
  static bool names_moment(const kvh_call& call) {
    return (call.flags & (KVH_CALL_AT_VERSION | KVH_CALL_AT_TIME)) != 0;
  }
  bool is_kept() const { return !states_.empty(); }
  // Drops all states, and makes `data` the floor.
  void start(const FakeData& data) { states_ = {data}; }
  // Records the batch that `data` has just applied, and returns its changes for the watches.
  std::vector<FakeChange> append(const FakeData& data) {
    std::vector<FakeChange> changes = data.changes;
    if (!is_kept()) return changes;
    states_.push_back(data);
    for (FakeChange& change : changes) {
      change.time_ms = data.now_ms;
      change.batch_version = data.version;
    }
    return changes;
  }
  // The slot history_floor of kvh_store.
  uint32_t floor(uint64_t* version, uint64_t* time_ms) const {
    if (!is_kept()) return 0;
    *version = states_.front().version;
    *time_ms = states_.front().now_ms;
    return 1;
  }
  Status require() const {
    if (is_kept()) return {};
    return Status(StatusCode::NOT_SUPPORTED, "this node keeps no history")
        .with_reason(KVH_REASON_NO_HISTORY);
  }

  // Returns the state at the moment that `call` names. Keys expire by the present's clock.
  // The result lives until the next call.
  Result<const FakeData*> state_for(const kvh_call& call, const FakeData& present) {
    KVHOST_TRY(require());
    const auto point =
        (call.flags & KVH_CALL_AT_TIME) != 0 ? &FakeData::now_ms : &FakeData::version;
    if (call.snapshot > present.*point) {
      return Status(StatusCode::INVALID_ARGUMENT, "the moment is in the future")
          .with_reason(KVH_REASON_FUTURE);
    }
    const auto later =
        std::partition_point(states_.begin(), states_.end(),
                             [&](const FakeData& state) { return state.*point <= call.snapshot; });
    if (later == states_.begin()) {
      return Status(StatusCode::COMPACTED, "the moment precedes the history")
          .with(KVH_DETAIL_FLOOR_VERSION, std::to_string(later->version))
          .with(KVH_DETAIL_FLOOR_MS, std::to_string(later->now_ms));
    }
    selected_ = *(later - 1);
    selected_.now_ms = present.now_ms;
    return &selected_;
  }

 private:
  std::vector<FakeData> states_;
  FakeData selected_;
};

}  // namespace kvhost::testing
