// The records and messages that decide which incarnation of a shard may serve. They are kept beside
// the ownership record and the map, whose formats released nodes and clients depend on.
//
// Threads:   values.
// Format:    docs/protocols/sharding.md
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "messages.hpp"

namespace kvhost::sharding {

inline constexpr std::string_view kStandingKey = "sharding/standing";
inline constexpr std::string_view kRegistryKey = "sharding/registry";

// A running group reports several times within this time, even if it elects a leader.
inline constexpr std::chrono::seconds kQuietTime{2};
// A closed epoch that stops every move.
inline constexpr uint64_t kHalted = UINT64_MAX;

using Names = std::vector<std::string>;

inline bool contains(const Names& names, const std::string& name) {
  return std::ranges::find(names, name) != names.end();
}

inline Names tcp_addresses(const std::vector<ShardNode>& nodes) {
  return Shard{{}, {}, {}, nodes}.addresses("tcp");
}

inline bool share_an_address(const std::vector<ShardNode>& some,
                             const std::vector<ShardNode>& others) {
  const Names known = tcp_addresses(others);
  return std::ranges::any_of(tcp_addresses(some),
                             [&](const std::string& one) { return contains(known, one); });
}

// A group's own record. It is written only together with the ownership record.
struct Standing {
  uint64_t closed_epoch = 0;  // the group takes no further step in the moves up to here
  bool is_replaced = false;
  bool is_drill = false;
  std::vector<Shard> former;  // of a restored group: its map's addresses, which no client gets

  template <typename Codec>
  void fields(Codec& codec) {
    codec(closed_epoch, is_replaced, is_drill, former);
  }
};

// The first shard's permission for a suspended or halted group to serve these slots.
struct Grant {
  uint64_t version = 0;  // it is void unless the ownership record still has this version
  SlotSet slots;
  uint64_t closed_epoch = 0;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(version, slots, closed_epoch);
  }
};

struct Seat {
  std::string shard;
  std::string incarnation;
  std::string confirmed{};       // the successor that the operator has named
  std::optional<Grant> grant{};  // until the group reports that it has applied it

  template <typename Codec>
  void fields(Codec& codec) {
    codec(shard, incarnation, confirmed, grant);
  }
};

// The first shard keeps it, and the others keep copies.
struct Registry {
  uint64_t generation = 0;  // rises when a group is admitted or removed
  uint64_t created_ms = 0;  // 0 if the cluster is older than the registry
  std::vector<Seat> seats;  // a shard of an older release has none
  Names retired;            // incarnations that have been replaced
  Names removed;            // groups
  std::string older;        // a shard of an older cluster that has reported to this one

  // An empty one if the shard has none.
  Seat seat_of(const std::string& shard) const {
    const auto found = std::ranges::find(seats, shard, &Seat::shard);
    return found == seats.end() ? Seat{shard, {}} : *found;
  }
  Seat& add_seat(const std::string& shard) {
    const auto found = std::ranges::find(seats, shard, &Seat::shard);
    return found == seats.end() ? seats.emplace_back(Seat{shard, {}}) : *found;
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(generation, created_ms, seats, retired, removed, older);
  }
};

struct Topology {
  ShardMap map;
  Registry registry;

  bool is_older_than(const Topology& other) const {
    return std::tie(registry.generation, map.epoch, map.revision) <
           std::tie(other.registry.generation, other.map.epoch, other.map.revision);
  }
  uint64_t fingerprint() const { return std::hash<std::string>()(encode_shard_record(*this)); }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(map, registry);
  }
};

// An incarnation's description of itself: the request of "attend", and the reply to "inquire".
struct Attendance {
  Report report;            // its known_map is the fingerprint of the topology
  std::string incarnation;  // empty if it stands for the report of an older release
  Names ancestors{};
  uint64_t version = 0;     // of the ownership record
  uint64_t generation = 0;  // of its copy of the registry
  bool is_halted = false;
  bool is_replaced = false;
  bool is_starting = false;  // it has not heard yet whether it has been replaced
  uint64_t table_bytes = 0;
  uint64_t usable_bytes = 0;           // of free disk space, for a move
  std::optional<Topology> topology{};  // left out while the first shard lets the group serve

  const Ownership& own() const { return report.ownership; }
  const std::string& shard() const { return own().shard; }
  std::string address() const { return report.nodes.empty() ? "" : report.nodes[0].address("tcp"); }
  bool is_empty() const { return own().first_group.empty(); }
  // Whether it considers itself admitted.
  bool is_live() const { return !is_empty() && !own().is_suspended; }
  // Whether it is the incarnation that the first shard has admitted.
  bool is_current(const Topology& in) const {
    const Seat seat = in.registry.seat_of(shard());
    return in.map.has_member(own()) &&
           (seat.incarnation.empty() || seat.incarnation == incarnation);
  }
  std::optional<Grant> pending_grant(const Topology& in) const {
    const Seat seat = in.registry.seat_of(shard());
    const bool is_own = seat.incarnation == incarnation && seat.grant;
    return is_own && seat.grant->version == version ? seat.grant : std::nullopt;
  }

  template <typename Codec>
  void fields(Codec& codec) {
    codec(report, incarnation, ancestors, version, generation, is_halted, is_replaced, is_starting,
          table_bytes, usable_bytes, topology);
  }
};

// The reply to "attend".
struct Verdict {
  enum class Kind : uint8_t {
    kCurrent,  // follow the topology, or the own copy if there is none
    kWait,     // change nothing
    kHalt,     // keep serving, but stop moving slots
    kSuspend,
    kReplaced,
  };
  Kind kind = Kind::kWait;
  std::string problem{};
  std::optional<Topology> topology{};

  template <typename Codec>
  void fields(Codec& codec) {
    codec.enumerator(kind, Kind::kReplaced);
    codec(problem, topology);
  }
};

// The request of "inquire". The first shard may name its addresses, to which the group then
// reports.
struct Inquiry {
  Names first_shard;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(first_shard);
  }
};

// The request of "replace".
struct Replacement {
  std::string shard;
  std::string endpoint;
  bool accepts_data_loss = false;
  bool is_dry_run = false;
  Names peers{};  // the addresses of all shards, for a first shard that has lost them

  template <typename Codec>
  void fields(Codec& codec) {
    codec(shard, endpoint, accepts_data_loss, is_dry_run, peers);
  }
};

// The reply to "replace": what becomes of the successor's slots.
struct ReplacementPlan {
  std::string incarnation;
  SlotSet stale;      // it will serve them as they were at its backup
  SlotSet empty;      // it will serve them without their keys
  SlotSet dropped{};  // they belong to another shard, so it will delete their keys

  template <typename Codec>
  void fields(Codec& codec) {
    codec(incarnation, stale, empty, dropped);
  }
};

}  // namespace kvhost::sharding
