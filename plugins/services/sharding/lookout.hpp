// Keeps a node from serving as an incarnation that has been restored or replaced. It runs on every
// node.
//
// 1. The node holds its clients back from its start until it is cleared.
// 2. It is cleared when its group is suspended, or when the other shards know of no successor. If
//    none of them answers within a few seconds, it is cleared too.
// 3. Afterwards a leader keeps asking the shards from which it hears nothing. The first shard
//    also gives them its addresses.
//
// Threads:   step() on one thread.
// Lifetime:  it borrows the objects that its constructor takes by reference.
// Errors:    those of the Group. The step is then repeated.
#pragma once

#include <cstddef>
#include <string>

#include "inbox.hpp"
#include "own_state.hpp"
#include "role.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

class Lookout {
 public:
  // A service that is reloaded in a running node holds nobody back.
  Lookout(const Settings& settings, const Group& group, const Inbox& inbox, Role& role,
          bool is_starting);

  Status step();

 private:
  Status clear();
  Status wait_for_record();
  // Returns whether the node may serve.
  bool ask_at_start(const OwnState& state, const std::string& incarnation);
  Status keep_watch();
  // Notes a successor or newer addresses of the first shard.
  Result<Attendance> ask(const Shard& shard, const OwnState& state, const std::string& incarnation);
  Status give_way(const OwnState& state);

  const Settings& settings_;
  const Group& group_;
  const Inbox& inbox_;
  Role& role_;
  bool must_ask_;
  bool is_replaced_ = false;
  bool is_serving_all_ = false;
  Clock::time_point started_at_;
  Clock::time_point next_watch_;
  std::size_t turn_ = 0;
};

}  // namespace kvhost::sharding
