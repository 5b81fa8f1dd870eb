// The cluster as a Redis Sentinel describes it. SENTINEL, ROLE, INFO and HELLO all answer from this
// view, so they agree.
//
// Threads:   any.
// Lifetime:  borrows the store.
// Errors:    none. A node that cannot describe itself knows no master.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/address.hpp"
#include "kvhost/store.hpp"

namespace kvhost::resp {

// The transport `resp` serves the data, and the transport `sentinel` only describes the cluster.
enum class PortKind : uint8_t { kData, kSentinel };

struct SentinelMember {
  std::string id;
  // The host is empty if only the client's connection can say it.
  Address address;
  bool is_self = false;
  bool is_up = true;
  bool is_voter = true;
  bool serves_reads = true;
  bool forwards = true;  // As a follower, it takes writes, and its ROLE says "master".
};

// A replica's master. The host is empty if it is not known.
struct MasterLink {
  Address address;
  bool is_up = false;
};

struct SentinelCluster {
  std::string name;
  std::string own_id;
  uint64_t term = 0;
  uint64_t voters = 1;
  std::string leader;                   // empty unless it can take writes, as far as is known here
  std::vector<SentinelMember> members;  // those with a data port, at that port
  std::vector<SentinelMember> sentinels;  // the other members, at their Sentinel ports

  // The leader even if it is down, or else the one before it.
  std::optional<SentinelMember> last_leader{};
  // False a few seconds after the last leader was lost, or when this node has lost the leadership.
  bool is_last_leader_recent = false;
  std::string leader_hint_host;  // for a leader whose data port is unknown

  bool leads = false;
  bool forwards = true;
  bool is_replica = false;
  bool is_expelled = false;
  // It is not a member, it reaches no majority of the voters, or its disk hangs.
  bool is_isolated = false;
  bool serves_reads = true;
  bool has_sentinel_port = false;
  // Clients of the data port may insist on a replica, and a follower that forwards can serve them.
  bool lists_every_follower = false;
  // A client that has connected before this time may have taken this node for the master.
  uint64_t named_until_ns = 0;

  const SentinelMember* master() const;
  // The followers whose ROLE says "slave", and with `lists_every_follower` the others too. One that
  // cannot serve reads is down.
  std::vector<SentinelMember> replicas() const;
  bool follows_master() const { return serves_reads && master() != nullptr; }
  // False if other members may have a leader that this one cannot learn of.
  bool can_name_master() const { return master() != nullptr || (last_leader && !is_isolated); }
};

class SentinelView {
 public:
  using Cluster = std::shared_ptr<const SentinelCluster>;

  // With an empty `name`, the master is named after the cluster_id.
  SentinelView(Store store, PortKind kind, bool uses_tls, std::string name)
      : store_(store), kind_(kind), uses_tls_(uses_tls), name_(std::move(name)) {}

  // Before the first connection. `address` is the advertised one, or that of the listener.
  void set_own_address(std::string address) { own_address_ = std::move(address); }
  // At most 2 ms old.
  Cluster cluster() const;
  // Null unless this node is a replica. A node that forwards is never one, and is not asked.
  Cluster cluster_if_replica() const;
  // Call it regularly, so that the view notices the changes about which no client asks.
  Cluster refresh() const;

 private:
  SentinelCluster read() const;

  const Store store_;
  const PortKind kind_;
  const bool uses_tls_;
  const std::string name_;
  std::string own_address_;
  mutable std::mutex mutex_;  // guards the members below, and is not held while the store answers
  mutable Cluster latest_;
  mutable uint64_t read_ns_ = 0;  // when the reading of latest_ began
  mutable uint64_t leader_seen_ns_ = 0;
  // True after a start or while this node leads, until it sees another leader.
  mutable bool may_be_last_leader_ = true;
};

}  // namespace kvhost::resp
