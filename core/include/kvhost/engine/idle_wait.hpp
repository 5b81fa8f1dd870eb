// A variant of Engine::wait_until_idle() that the caller can cancel. A server needs it, because an
// engine under steady writes never becomes idle.
//
// Threads:   any that may block.
// Errors:    CANCELLED, and those of a flush or a compaction that fails meanwhile.
#pragma once

#include <functional>

#include "kvhost/engine/engine.hpp"

namespace kvhost::engine {

// The engines of this library implement it beside Engine.
class IdleWaiter {
 public:
  // Calls `is_cancelled` every 50 ms or more often, possibly under a lock of the engine. It must
  // therefore neither block nor call the engine.
  virtual Status wait_until_idle_unless(const std::function<bool()>& is_cancelled) = 0;

 protected:
  ~IdleWaiter() = default;
};

// An engine that is not an IdleWaiter ignores `is_cancelled`.
inline Status wait_until_idle(Engine& engine, const std::function<bool()>& is_cancelled) {
  auto* const waiter = dynamic_cast<IdleWaiter*>(&engine);
  return waiter != nullptr ? waiter->wait_until_idle_unless(is_cancelled)
                           : engine.wait_until_idle();
}

}  // namespace kvhost::engine
