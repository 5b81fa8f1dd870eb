// The shard map as JSON, for the node's info section and for kvctl.
//
// Threads:   pure functions.
#pragma once

#include <boost/json.hpp>

#include "kvhost/shard_map.hpp"

namespace kvhost::support {

// Pairs of the first and the last slot of each range.
inline boost::json::array slots_json(const SlotSet& slots) {
  boost::json::array ranges;
  for (const SlotRange range : slots.ranges()) {
    ranges.push_back(boost::json::array{range.first, range.last});
  }
  return ranges;
}

inline boost::json::object shard_json(const Shard& shard) {
  boost::json::array nodes;
  for (const ShardNode& node : shard.nodes) {
    boost::json::object one{{"id", node.id}, {"leader", nodes.empty()}, {"up", node.is_up}};
    for (const auto& [transport, address] : node.addresses) one.emplace(transport, address);
    nodes.push_back(std::move(one));
  }
  return {{"id", shard.id},
          {"slots", slots_json(shard.slots)},
          {"slot_count", shard.slots.count()},
          {"nodes", std::move(nodes)}};
}

inline boost::json::object shard_map_json(const ShardMap& map) {
  boost::json::array shards;
  for (const Shard& shard : map.shards) shards.push_back(shard_json(shard));
  boost::json::array moves;
  for (const SlotMove& move : map.moves) {
    moves.push_back(boost::json::object{{"epoch", move.epoch},
                                        {"from", move.from},
                                        {"to", move.to},
                                        {"slots", slots_json(move.slots)}});
  }
  return {{"cluster", map.cluster}, {"shards", std::move(shards)}, {"moves", std::move(moves)}};
}

}  // namespace kvhost::support
