#include "shard/shard_info.hpp"

#include "diagnosis/shard_json.hpp"

namespace kvhost::host {

Result<boost::json::value> shards_json(Router& router, engine::Engine& engine) {
  namespace json = boost::json;
  if (!router.is_enabled()) return json::value(json::object{{"shards", json::array()}});
  KVHOST_TRY_ASSIGN(const ShardView view, router.view(engine));
  json::object all = support::shard_map_json(view.map);
  all["shard"] = view.ownership.shard;
  all["epoch"] = view.ownership.epoch;
  all["stage"] = stage_name(view.ownership.stage);
  boost::system::error_code failure;
  if (const json::value note = json::parse(router.note(), failure); note.is_object()) {
    all.insert(note.get_object().begin(), note.get_object().end());
  } else {
    all["problem"] =
        "the service sharding is not running, so slots cannot move while this node leads; "
        "restore its [[service]] section";
  }
  return json::value(std::move(all));
}

std::optional<std::string> shard_obstacle(Router& router, engine::Engine& engine) {
  if (!router.is_enabled()) return std::nullopt;
  if (const Status open = router.check_not_held(); !open.is_ok()) return open.message();
  const Result<ShardView> view = router.view(engine);
  if (view && view->map.has_removed(view->ownership)) return view->ownership.removed_text();
  const Status active =
      view ? OwnershipState{view->version, view->ownership}.check_active() : view.error();
  if (!active.is_ok()) return active.message();
  SlotSet reachable = view->ownership.slots;
  for (const Shard& shard : view->map.shards) {
    if (shard.nodes.empty() && !shard.slots.empty()) {
      return "the shard " + shard.id + " has not joined the cluster yet";
    }
    reachable = reachable | shard.slots;
  }
  // The copy for a drill is the only shard of its map, and has only its own slots.
  if (reachable.count() != kSlotCount && view->map.shards.size() != 1) {
    return "this node has not received the shard map yet";
  }
  return std::nullopt;
}

}  // namespace kvhost::host
