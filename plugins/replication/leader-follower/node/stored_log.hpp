// Reads the journal of a node that is not running yet, and checks it against the state's position.
// It changes nothing, so a starting node and kvctl reach the same verdict.
//
// Threads:   one.
// Lifetime:  borrows the journal.
// Errors:    CORRUPTION names the journal and what is missing from it.
#pragma once

#include <functional>
#include <string>

#include "kvhost/journal.hpp"
#include "kvhost/replication.hpp"
#include "protocol/entry.hpp"
#include "protocol/hard_state.hpp"

namespace kvhost::leader_follower {

inline constexpr const char* kJournalName = "leader-follower";

class StoredLog {
 public:
  StoredLog(const Journal& journal, const std::string& data_dir, Position applied);

  // The stored state, whose identity is 0 at the first start. `installing` is set only if the
  // install has replaced the tables.
  Result<HardState> load_state() const;
  // Passes the entries above the base of `state` to `on_entry`, in order.
  Status read(const HardState& state, const std::function<Status(Entry)>& on_entry) const;
  // Applies the entries above the state's position, up to the first corrupt one.
  Status replay(StateMachine machine) const;

 private:
  Status corrupt(const std::string& what) const;

  const Journal& journal_;
  const std::string path_;
  const Position applied_;
};

}  // namespace kvhost::leader_follower
