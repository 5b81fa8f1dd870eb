// What the groups of a sharded cluster send to each other, as the command `peer`.
//
// Threads:   values.
// Format:    docs/protocols/sharding.md
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/shard_map.hpp"

namespace kvhost::sharding {

// A put or delete of a key, or a put of a request's stored result.
struct Row {
  bool is_put = true;
  bool is_request = false;
  std::string key;
  std::string value;
  uint64_t expires_at_ms = 0;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(is_put, is_request, key, value, expires_at_ms);
  }
};

// Revisions repeat after the first shard is restored, so copies are compared by their content. If
// two builds hash differently, the map is only sent more often.
inline uint64_t fingerprint_of(const ShardMap& map) {
  return std::hash<std::string>()(encode_shard_record(map));
}

// A group's description of itself: the request of "report", and the reply to "describe".
struct Report {
  std::string cluster;
  Ownership ownership;
  std::vector<ShardNode> nodes;
  uint64_t known_map = 0;  // the fingerprint of its copy of the map

  template <typename Codec>
  void fields(Codec& codec) {
    codec(cluster, ownership, nodes, known_map);
  }
};

// The reply to "report". It lacks the map if the group's copy is current.
struct MapUpdate {
  std::optional<ShardMap> map;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(map);
  }
};

// An administrator's command on its way to the first shard. The reply is the new map, of whose
// moves the command has planned all.
struct Order {
  std::string action;  // move, rebalance, add, remove or cancel
  std::string shard;   // the target, the shard to empty, or the shard to remove
  SlotSet slots;
  std::string endpoint;  // of the shard to add
  uint64_t bytes_per_second = 0;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(action, shard, slots, endpoint, bytes_per_second);
  }
};

// One entry of the target's list of ranges to copy.
struct PendingRange {
  std::string key;
  std::optional<CopyRange> range;  // in a step: empty when the range is complete

  template <typename Codec>
  void fields(Codec& codec) {
    codec(key, range);
  }
};

// The request of "import", "restart", "copy", "seal" and "activate".
struct ImportStep {
  std::string first_group;
  SlotMove move;
  uint64_t token = 0;           // from the previous reply
  uint64_t source_version = 0;  // the import has, or will have, the changes up to here
  uint64_t version_floor = 0;
  uint64_t source_time_ms = 0;  // activate: at or after the release
  std::vector<Row> rows;
  std::vector<PendingRange> pending_ranges;  // to write or remove
  uint64_t copied_keys = 0;                  // in total

  template <typename Codec>
  void fields(Codec& codec) {
    codec(first_group, move, token, source_version, version_floor, source_time_ms, rows,
          pending_ranges, copied_keys);
  }
};

// The reply to a step.
struct ImportState {
  uint64_t token = 0;  // the version of the target's cursor
  uint64_t source_version = 0;
  uint64_t copied_keys = 0;
  bool is_sealed = false;
  std::optional<PendingRange> pending;  // the first one
  uint64_t now_ms = 0;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(token, source_version, copied_keys, is_sealed, pending, now_ms);
  }
};

}  // namespace kvhost::sharding
