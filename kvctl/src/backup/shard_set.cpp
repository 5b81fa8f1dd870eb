// Backs up all shards of a cluster as one set. The backups match if no slot has moved between the
// first and the last, and the set's record, which is written last, states that.
#include "backup/place.hpp"
#include "kvhost/shell_text.hpp"
#include "shard/shard_access.hpp"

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
          "try again"};
}

// Adds each backup that it has written to the members of `set`.
Status write_members(Invocation& call, BackupPlace& place, const ShardMap& map,
                     std::vector<client::Client>& nodes, backup::Listing& set) {
  const auto write = [&](client::Client& node, const std::string& shard) -> Status {
    const std::string name = backup::member_name(set.name, shard);
    KVHOST_TRY_ASSIGN(const auto source, BackupSource::of_node(call, node, name));
    if (!source->outdated().empty()) return {StatusCode::CONFLICT, source->outdated()};
    KVHOST_TRY_ASSIGN(const WrittenBackup made, place.write(name, set.created_at_ms, *source));
    set.members[shard] = made.listing.fingerprint();
    return {};
  };
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    KVHOST_TRY(
        write(nodes[i], set.shards[i]).with_context("the set is incomplete: " + set.shards[i]));
    KVHOST_TRY(check_map_is_unchanged(call, map));
  }
  return {};
}

void withdraw_members(Invocation& call, BackupPlace& place, const backup::Listing& set) {
  for (const auto& member : set.members) {
    const std::string name = backup::member_name(set.name, member.first);
    if (place.withdraw(name)) continue;
    call.streams.err << "kvctl: a part of the set is left; run `kvctl backup remove "
                     << shell_path(place.path_of(name)) << "`\n";
  }
}

}  // namespace

Status check_member(const Listings& entries, const std::string& set_name,
                    const backup::Listing& set, const std::string& shard) {
  const std::string name = backup::member_name(set_name, shard);
  const auto found = entries.find(name);
  if (found == entries.end()) {
    return {StatusCode::CORRUPTION, "the backup of " + shard + " is missing"};
  }
  KVHOST_TRY(found->second.status());
  if (found->second->fingerprint() == set.members.at(shard)) return {};
  return {StatusCode::CONFLICT, "the backup of " + shard + " is missing, and " + name +
                                    " is another backup; use another set"};
}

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
  if (const Status written = write_members(call, place, map, nodes, set); !written) {
    withdraw_members(call, place, set);
    return written;
  }
  KVHOST_TRY(place.write_set(set));
  for (client::Client& node : nodes) record_backup(call, node);
  return set;
}

}  // namespace kvhost::kvctl
