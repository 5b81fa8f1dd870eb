// The cluster as a Redis Sentinel describes it: the leader is the master, and every member is both
// a replica and a sentinel.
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

struct SentinelMember {
  std::string id;
  // Of its Redis port. The host is empty if only the client's connection can say it.
  Address address;
  bool is_self = false;
  bool is_up = true;
  bool is_voter = true;
};

struct SentinelCluster {
  std::string name;
  uint64_t term = 0;
  std::string leader;  // empty unless it can take writes, as far as this node knows
  std::vector<SentinelMember> members;  // this node first

  const SentinelMember* master() const;
  // The leader even if it is down, or during an election the one before it. ioredis gives up for
  // good if +switch-master arrives while it finds no address to try.
  std::optional<SentinelMember> last_leader{};
};

class SentinelView {
 public:
  // With an empty `name`, the master is named after the cluster_id.
  SentinelView(Store store, bool uses_tls, std::string name)
      : store_(store), uses_tls_(uses_tls), name_(std::move(name)) {}

  // Before the first connection. `address` is the advertised one, or that of the listener.
  void set_own_address(std::string address) { own_address_ = std::move(address); }
  // At most 2 ms old.
  std::shared_ptr<const SentinelCluster> cluster(uint64_t now_ns);

 private:
  SentinelCluster read() const;

  const Store store_;
  const bool uses_tls_;
  const std::string name_;
  std::string own_address_;
  std::mutex mutex_;  // guards the members below, and is not held while the store answers
  std::shared_ptr<const SentinelCluster> latest_;
  uint64_t stale_at_ns_ = 0;
  uint64_t leader_seen_ns_ = 0;
};

}  // namespace kvhost::resp
