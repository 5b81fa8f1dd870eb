// Backs up all shards of a cluster as one set. The backups match if no slot has moved between the
// first and the last, and the set's record, which is written last, states that.
#include "backup/place.hpp"
#include "shard_access.hpp"

namespace kvhost::kvctl {
namespace {

Status check_map_is_unchanged(Invocation& call, const ShardMap& before) {
  KVHOST_TRY_ASSIGN(const ShardMap now, current_map(call));
  const auto is_same = [](const Shard& one, const Shard& other) {
    return one.id == other.id && one.slots == other.slots;
  };
  if (now.epoch == before.epoch && now.moves.empty() &&
      std::ranges::equal(now.shards, before.shards, is_same)) {
    return {};
  }
  return {StatusCode::CONFLICT,
          "the shards changed meanwhile, so their backups do not match; run `kvctl shard wait` and "
          "try again with another name"};
}

Status write_shard(Invocation& call, BackupPlace& place, client::Client& node,
                   const std::string& name, uint64_t now_ms) {
  KVHOST_TRY_ASSIGN(const auto source, BackupSource::of_node(call, node, name));
  if (!source->outdated().empty()) return {StatusCode::CONFLICT, source->outdated()};
  return place.write(name, now_ms, *source).status();
}

}  // namespace

Result<backup::Listing> write_shard_set(Invocation& call, BackupPlace& place,
                                        const std::string& name, uint64_t now_ms) {
  KVHOST_TRY_ASSIGN(const ShardMap map, current_map(call));
  if (!map.moves.empty() || map.shards.empty()) {
    return Status(StatusCode::CONFLICT,
                  "slots are moving, or the cluster has not formed; run `kvctl shard wait` first");
  }
  backup::Listing set;
  set.name = name;
  set.created_at_ms = now_ms;
  std::vector<client::Client> nodes;
  for (const Shard& shard : map.shards) {
    KVHOST_TRY(engine::check_backup_name(backup::member_name(name, shard.id)));
    KVHOST_TRY(place.check_is_free(backup::member_name(name, shard.id)));
    Result<client::Client> node = connect_to_shard(call, shard);
    if (!node) return node.error().with_context("cannot reach " + shard.id);
    // An address in the map may be out of date.
    KVHOST_TRY_ASSIGN(const ShardView view, node->shards());
    if (view.ownership.shard != shard.id) {
      return Status(StatusCode::CONFLICT,
                    "a node of " + view.ownership.shard + " answers at the address of " + shard.id);
    }
    nodes.push_back(std::move(*node));
    set.shards.push_back(shard.id);
  }
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    KVHOST_TRY(write_shard(call, place, nodes[i], backup::member_name(name, set.shards[i]), now_ms)
                   .with_context("the set is incomplete: " + set.shards[i]));
    KVHOST_TRY(check_map_is_unchanged(call, map));
  }
  KVHOST_TRY(place.write_set(set));
  for (client::Client& node : nodes) record_backup(call, node);
  return set;
}

}  // namespace kvhost::kvctl
