// Brings a node's data to the preferred encryption key: it changes the engine's write key when the
// members allow that, and has the strategy erase the older entries of its log.
//
// Threads:   one at a time.
// Lifetime:  borrows its arguments.
// Errors:    a step that has failed is repeated by a later call.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/logger.hpp"
#include "replica/members.hpp"
#include "replica/state_machine.hpp"

namespace kvhost::host {

class KeyChange {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // `members` is that of a node without a strategy if `is_standalone`.
  KeyChange(engine::Engine& database, Members& members, bool is_standalone, engine::Logger& log)
      : database_(database), members_(members), is_standalone_(is_standalone), log_(log) {}

  // Whether this node is a member that holds no data, and knows of no agreed key.
  bool is_unused() const;

  // Makes the preferred key the write key if that is due. It may block for a flush. It fails only
  // if the write key has stayed as it was.
  Status follow();
  // Advances the erasure of a strategy's log, which has confirmed `erased_through`.
  void erase_log(StateMachine& state, uint64_t erased_through, Time now);
  // Why the change waits, with the remedy, or an empty text.
  std::string obstacle() const { return obstacle_.empty() ? log_obstacle_ : obstacle_; }

 private:
  bool may_change_alone(engine::KeyId preferred) const;

  engine::Engine& database_;
  Members& members_;
  const bool is_standalone_;
  engine::Logger& log_;
  // The last call of set_key() has failed, perhaps after it changed the write key. The first call
  // completes a change that a crash has interrupted.
  bool is_unfinished_ = true;
  std::string obstacle_;

  uint64_t erase_target_ = 0;
  Time target_since_;
  Time next_flush_;
  std::string log_obstacle_;
};

}  // namespace kvhost::host
