// The records of a sharded cluster: what one group owns, and the map of all groups.
//
// Threads:   values.
// Errors:    decoding fails with PROTOCOL_ERROR, or FORMAT_UNSUPPORTED for a newer format.
// Format:    docs/protocols/sharding.md
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/detail/record_codec.hpp"
#include "kvhost/detail/released_errors.hpp"
#include "kvhost/slots.hpp"

namespace kvhost {

// The keys in KVH_SERVICE_SPACE that the store knows.
namespace shard_keys {
inline constexpr std::string_view kOwnership = "sharding/ownership";
inline constexpr std::string_view kMap = "sharding/map";
// Watches do not see a batch that ends with a write to this key.
inline constexpr std::string_view kCursor = "sharding/cursor";
// Watches end at a batch that ends with a write to this key.
inline constexpr std::string_view kHandover = "sharding/handover";
// A prefix. Each value is a CopyRange that an import lacks.
inline constexpr std::string_view kToCopy = "sharding/to-copy/";
}  // namespace shard_keys

// A group's part in a move.
enum class MoveStage : uint8_t {
  kIdle,
  kCopying,    // source: serves the moving slots
  kFrozen,     // source: holds writes to them
  kReleased,   // source: has given them away, and holds all requests until the target serves
  kCleaning,   // source: deletes their keys
  kImporting,  // target: receives their keys, which stay hidden
  kSealed,     // target: also holds range deletes
  kDropping,   // target: deletes the keys of an aborted move
};

inline std::string_view stage_name(MoveStage stage) {
  constexpr std::string_view kNames[] = {"idle",     "copying",   "frozen", "released",
                                         "cleaning", "importing", "sealed", "dropping"};
  return kNames[static_cast<uint8_t>(stage)];
}

// The truth about one group's slots. It lives in that group's replicated state.
struct Ownership {
  std::string shard;
  std::string group;        // random; distinguishes this group from a later one with the same id
  std::string first_group;  // of the cluster; empty until the group has joined
  SlotSet slots;
  bool has_other_spaces = false;  // the spaces 1 to 15 had keys before the group became a shard
  bool is_suspended = false;      // the group's data is outdated, so it serves nothing

  // The group's last move, which may be over.
  uint64_t epoch = 0;
  MoveStage stage = MoveStage::kIdle;
  SlotSet moving;
  std::string peer;
  uint64_t frozen_version = 0;  // from kReleased on: the source's version at the freeze

  bool serves(uint32_t slot) const { return !is_suspended && slots.contains(slot); }
  SlotSet served() const { return is_suspended ? SlotSet() : slots; }
  // Whether the group may store keys that it does not serve.
  bool has_hidden_keys() const { return stage >= MoveStage::kReleased || served().empty(); }
  std::string removed_text() const {
    return shard + " is not a member of the cluster any more; stop its nodes";
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(shard, group, first_group, slots, has_other_spaces, is_suspended, epoch);
    codec.enumerator(stage, MoveStage::kDropping);
    codec(moving, peer, frozen_version);
  }
};

struct ShardNode {
  std::string id;
  std::map<std::string, std::string> addresses;  // HOST:PORT by the transport's name
  bool is_up = true;

  // Empty if the node does not have the transport.
  std::string address(const std::string& transport) const {
    const auto found = addresses.find(transport);
    return found == addresses.end() ? std::string() : found->second;
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(id, addresses, is_up);
  }
};

struct Shard {
  std::string id;
  std::string group;  // empty until the group has joined
  SlotSet slots;
  std::vector<ShardNode> nodes;  // the leader comes first
  bool is_ahead = false;         // it took part in a move that this map does not know

  // Of the nodes that have the transport, in order.
  std::vector<std::string> addresses(const std::string& transport) const {
    std::vector<std::string> all;
    for (const ShardNode& node : nodes) {
      if (node.addresses.contains(transport)) all.push_back(node.address(transport));
    }
    return all;
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(id, group, slots, nodes, is_ahead);
  }
};

struct SlotMove {
  uint64_t epoch = 0;
  std::string from;
  std::string to;
  SlotSet slots;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(epoch, from, to, slots);
  }
};

// The first shard holds the map, and the others keep copies. A copy may be stale.
struct ShardMap {
  std::string cluster;
  uint64_t revision = 0;
  uint64_t epoch = 0;  // of the last move that was planned
  std::vector<Shard> shards;
  std::vector<SlotMove> moves;  // the first one is running
  uint64_t bytes_per_second = 0;
  bool is_cancelled = false;

  const Shard* find(std::string_view id) const {
    const auto found = std::find_if(shards.begin(), shards.end(),
                                    [id](const Shard& shard) { return shard.id == id; });
    return found == shards.end() ? nullptr : &*found;
  }
  Shard* find(std::string_view id) {
    const auto found = std::find_if(shards.begin(), shards.end(),
                                    [id](const Shard& shard) { return shard.id == id; });
    return found == shards.end() ? nullptr : &*found;
  }
  // False after the group has been removed, even if another group has taken its id.
  bool has_member(const Ownership& own) const {
    const Shard* const shard = find(own.shard);
    return shard != nullptr && shard->group == own.group;
  }
  bool has_removed(const Ownership& own) const {
    return !own.first_group.empty() && !shards.empty() && !has_member(own);
  }
  const Shard* owner_of(uint32_t slot) const {
    const auto found = std::find_if(shards.begin(), shards.end(), [slot](const Shard& shard) {
      return shard.slots.contains(slot);
    });
    return found == shards.end() ? nullptr : &*found;
  }
  void assign(const SlotSet& slots, std::string_view id) {
    for (Shard& shard : shards) {
      shard.slots = shard.id == id ? shard.slots | slots : shard.slots - slots;
    }
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(cluster, revision, epoch, shards, moves, bytes_per_second, is_cancelled);
  }
};

// What one node knows. Its own record has been applied to its copy of the map.
struct ShardView {
  uint64_t version = 0;  // of the ownership record; 0 until the group has one
  Ownership ownership;
  ShardMap map;

  static Result<ShardView> decode(std::string_view bytes) {
    return decode_shard_record<ShardView>(bytes, "shard view");
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(version, ownership, map);
  }
};

// Keys that an import still has to copy.
struct CopyRange {
  uint64_t space = 0;  // 0 or KVH_REQUEST_SPACE
  std::string start;
  std::optional<std::string> end;
  // If set, the target first deletes the imported keys from here to the end.
  std::optional<std::string> purge_from{};

  template <typename Codec>
  void fields(Codec& codec) {
    codec(space, start, end, purge_from);
  }
};

// The details of WRONG_SHARD name the owner, if it is known. Released plugins parse the message:
//   slot 3999 belongs to shard2 at http=10.0.0.4:8080 resp=10.0.0.4:6380 tcp=10.0.0.4:9090
struct ShardRedirect {
  uint16_t slot = 0;
  std::string address;

  static Status to(uint16_t slot, const std::string& shard, const ShardNode& node) {
    std::string text = "slot " + std::to_string(slot) + " belongs to " + shard + " at";
    Status status = Status(StatusCode::WRONG_SHARD, {})
                        .with(KVH_DETAIL_SLOT, std::to_string(slot))
                        .with(KVH_DETAIL_SHARD, shard);
    for (const auto& [transport, at] : node.addresses) {
      text.append(" ").append(transport).append("=").append(at);
      // A transport can be listed twice, and its first address counts.
      const std::string name = KVH_DETAIL_ADDRESS + transport;
      if (!status.detail(name)) status = status.with(name, at);
    }
    return status.with_message(text);
  }

  // Returns nothing for another error, or if the owner's address for `transport` is not known.
  static std::optional<ShardRedirect> of(const Status& status, const std::string& transport) {
    if (status.code() != StatusCode::WRONG_SHARD) return std::nullopt;
    const Status detailed = detail::with_released_details(status);
    const auto slot = detailed.detail(KVH_DETAIL_SLOT);
    const auto address = detailed.detail(KVH_DETAIL_ADDRESS + transport);
    if (!slot || !address) return std::nullopt;
    ShardRedirect redirect{0, std::string(*address)};
    std::from_chars(slot->data(), slot->data() + slot->size(), redirect.slot);
    return redirect;
  }
};

}  // namespace kvhost
