// The states that the model has passed through, with what the engine's history promises about each.
//
// Threads:   a value.
#pragma once

#include <cstdint>
#include <vector>

#include "model_state.hpp"

namespace kvhost::engine::testing {

struct PastState {
  uint64_t version = 0;
  uint64_t time_ms = 0;
  ModelState state;
  // A crash may have lost its write, or a fault may have left a gap after it.
  bool may_be_missing = false;
};

class ModelPast {
 public:
  const std::vector<PastState>& states() const { return states_; }
  const std::vector<uint64_t>& lost_versions() const { return lost_versions_; }

  // Ignores a batch that has used no version.
  void add(uint64_t version, uint64_t time_ms, const ModelState& state) {
    if (version > states_.back().version) states_.push_back({version, time_ms, state});
  }
  void allow_gap() {
    for (PastState& past : states_) past.may_be_missing = true;
  }
  // The writes up to `promised` have survived a crash, and those after `matched` have not. Both
  // versions can leave the same visible state.
  void crash(uint64_t promised, uint64_t matched) {
    for (; states_.back().version > matched; states_.pop_back()) {
      lost_versions_.push_back(states_.back().version);
    }
    for (PastState& past : states_) past.may_be_missing |= past.version > promised;
  }

 private:
  std::vector<PastState> states_{PastState{}};
  std::vector<uint64_t> lost_versions_;
};

}  // namespace kvhost::engine::testing
