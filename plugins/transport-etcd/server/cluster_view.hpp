// What the node's status says about its cluster, in etcd's terms.
//
// Threads:   a value.
// Errors:    whatever the status lacks stays 0 or empty.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/advertised_address.hpp"

namespace kvhost::etcd {

struct MemberView {
  std::string name;
  std::string peer_address;
  std::string client_address;  // empty if the member does not serve this transport
  bool is_learner = false;
};

struct ClusterView {
  // `status` is the store's section "status". Addresses are those of listeners like this one.
  static ClusterView parse(std::string_view status, bool uses_tls);

  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t leader_id = 0;  // 0 if no leader is known
  uint64_t term = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  uint64_t data_bytes = 0;
  bool follows_leader = false;  // or leads, with a quorum
  bool is_learner = false;
  bool is_expelled = false;
  bool has_fault = false;  // the engine refuses writes
  bool is_full = false;
  bool is_corrupt = false;
  std::string peer_address;  // of this member
  std::vector<MemberView> others;
};

// The id of a member or a cluster. It is never 0.
uint64_t id_of(std::string_view name);

struct Readiness {
  // `ready` is the store's section "ready".
  static Readiness parse(std::string_view ready);

  std::vector<std::string> obstacles;  // why the node cannot serve all calls
  bool serves_reads = false;
};

// [engine] memory in the store's section "config", or its default if the section lacks it.
uint64_t parse_memory_bytes(std::string_view config);

}  // namespace kvhost::etcd
