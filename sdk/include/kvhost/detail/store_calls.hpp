// Holds the callbacks of a call to the store until its completion.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "kvhost/abi/store.h"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/detail/faults.hpp"

namespace kvhost::detail {

// The session that has made a call.
struct CallOrigin {
  const kvh_store* store = nullptr;
  uint64_t session = 0;
};

// Runs `finish(state)` for the state at `ctx`, which has a member `origin`, and deletes the state.
template <typename State, typename Finish>
void finish_call(void* ctx, Finish finish) noexcept {
  const std::unique_ptr<State> state(static_cast<State*>(ctx));
  try {
    finish(*state);
  } catch (...) {
    report_exception("a callback of the store");
    const auto [store, session] = state->origin;
    if (store != nullptr && KVH_HAS(store, kvh_store, session_failed)) {
      store->session_failed(store->self, session);
    }
  }
}

// The state of one pending call: deletes itself after its completion.
template <typename OnOutput, typename OnDone>
struct PendingCall {
  OnOutput on_output;
  OnDone on_done;
  Status thrown{};  // by on_output
  CallOrigin origin{};

  static void done(void* ctx, int32_t code, const kvh_error* error) noexcept {
    finish_call<PendingCall>(ctx, [&](PendingCall& self) {
      self.on_done(self.thrown.is_ok() ? read_status(code, error) : std::move(self.thrown));
    });
  }
  kvh_done to_done() { return {&PendingCall::done, this}; }
};

// Runs `call(state, error)` and completes it here unless it is pending.
template <typename State, typename Start>
void start_call(std::unique_ptr<State> state, Start&& call) {
  kvh_error error = make_error();
  State* const raw = state.release();
  const int32_t code = call(*raw, &error);
  if (code != KVH_PENDING) State::done(raw, code, &error);
}

}  // namespace kvhost::detail
