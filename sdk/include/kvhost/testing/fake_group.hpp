// The calls that a FakeStore keeps for one thread between group_begin and group_submit.
//
// Threads:   each thread has its own group.
// Lifetime:  submit() must follow begin() before the store is destroyed.
// Errors:    none.
#pragma once

#include <functional>
#include <utility>
#include <vector>

namespace kvhost::testing {

class FakeGroup {
 public:
  void begin() const {
    if (state().owner == nullptr) state().owner = this;
  }
  bool is_open() const { return state().owner == this; }
  // Requires is_open().
  static void add(std::function<void(bool cancelled)> call) {
    state().calls.push_back(std::move(call));
  }
  // Executes the waiting calls, and leaves the group open.
  void flush() const {
    while (is_open() && !state().calls.empty()) {
      for (const auto& call : std::exchange(state().calls, {})) call(false);
    }
  }
  void submit() const {
    flush();
    if (is_open()) state().owner = nullptr;
  }

 private:
  struct State {
    const FakeGroup* owner = nullptr;
    std::vector<std::function<void(bool cancelled)>> calls;
  };
  static State& state() {
    thread_local State mine;
    return mine;
  }
};

}  // namespace kvhost::testing
