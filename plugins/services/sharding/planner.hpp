// Turns an administrator's wish into a list of moves.
//
// Threads:   pure functions. The moves have no epochs yet.
#pragma once

#include <string>
#include <vector>

#include "kvhost/shard_map.hpp"

namespace kvhost::sharding {

// Gives each shard of `map` one range of slots, all of about the same size.
void spread_slots(ShardMap& map);
// One move for each shard, other than `to`, that has some of the slots.
std::vector<SlotMove> plan_move(const ShardMap& map, const SlotSet& slots, const std::string& to);
// Moves the fewest slots that give all shards equal shares. The shard `without`, if any, gets none.
std::vector<SlotMove> plan_rebalance(const ShardMap& map, const std::string& without);

}  // namespace kvhost::sharding
