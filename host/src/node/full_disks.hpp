// How a node prepares for a full disk, and what a cluster does about its members' full disks.
//
// Threads:   any; FullDisks on one.
// Lifetime:  FullDisks borrows its arguments.
// Errors:    none. A transfer of the leadership that fails is tried again.
#pragma once

#include <chrono>
#include <string>

#include "entry/store_facade.hpp"
#include "kvhost/engine/options.hpp"
#include "kvhost/healing/handover.hpp"
#include "logging/log.hpp"
#include "replica/members.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

// Two segments of the raft log, or four of a journal.
inline constexpr uint64_t kStrategyLogBytes = uint64_t{64} << 20;

// Sets the reserve and the minimum of free space for an engine in `data_dir`, and limits the WAL's
// segments on a small disk.
void plan_space_reserve(const std::string& data_dir, engine::Options& options);

class FullDisks {
 public:
  FullDisks(Members& members, StoreFacade& store, ComponentLog& log)
      : members_(members), store_(store), log_(log) {}

  // Reports this node's state to the members, refuses new data that would use up the reserves of
  // the leader or of a quorum, and hands the leadership of a full node to another one.
  void look(Ordering& ordering, bool is_full);
  // A replica frees expired records only up to the time of its last flushed batch, and a full disk
  // refuses most batches. This orders a delete, which the engine then flushes.
  void advance_expiry(Ordering& ordering, engine::Engine& engine, bool is_full);

 private:
  Members& members_;
  StoreFacade& store_;
  ComponentLog& log_;
  Handover handover_;
  std::chrono::steady_clock::time_point next_expiry_;
  std::chrono::seconds expiry_pause_{0};
};

}  // namespace kvhost::host
