#include "planner.hpp"

#include <algorithm>
#include <functional>

namespace kvhost::sharding {
namespace {

// Removes the highest `count` slots from `slots`, and returns them.
SlotSet take_slots(SlotSet& slots, int64_t count) {
  SlotSet taken;
  for (uint32_t slot = kSlotCount; count > 0 && slot-- > 0;) {
    if (!slots.contains(slot)) continue;
    taken.add_slot(slot);
    --count;
  }
  slots = slots - taken;
  return taken;
}

}  // namespace

void spread_slots(ShardMap& map) {
  const std::size_t count = map.shards.size();
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    map.shards[slot * count / kSlotCount].slots.add_slot(static_cast<uint32_t>(slot));
  }
}

std::vector<SlotMove> plan_move(const ShardMap& map, const SlotSet& slots, const std::string& to) {
  std::vector<SlotMove> moves;
  for (const Shard& shard : map.shards) {
    const SlotSet part = shard.slots & slots;
    if (shard.id != to && !part.empty()) moves.push_back({0, shard.id, to, part});
  }
  return moves;
}

std::vector<SlotMove> plan_rebalance(const ShardMap& map, const std::string& without) {
  // The largest shards keep the remainder of the division.
  std::vector<Shard> shards = map.shards;
  std::ranges::stable_sort(shards, std::greater(),
                           [](const Shard& one) { return one.slots.count(); });
  const int64_t sharing = std::ssize(shards) - (map.find(without) != nullptr ? 1 : 0);
  std::vector<int64_t> surplus;
  surplus.reserve(shards.size());
  int64_t remainder = kSlotCount % sharing;
  for (const Shard& shard : shards) {
    const int64_t share =
        shard.id == without ? 0 : kSlotCount / sharing + (remainder-- > 0 ? 1 : 0);
    surplus.push_back(shard.slots.count() - share);
  }

  std::vector<SlotMove> moves;
  for (std::size_t from = 0; from < shards.size(); ++from) {
    for (std::size_t to = 0; to < shards.size(); ++to) {
      const int64_t count = std::min(surplus[from], -surplus[to]);
      if (count <= 0) continue;
      moves.push_back({0, shards[from].id, shards[to].id, take_slots(shards[from].slots, count)});
      surplus[from] -= count;
      surplus[to] += count;
    }
  }
  return moves;
}

}  // namespace kvhost::sharding
