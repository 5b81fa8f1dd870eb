// The options of the component `leader-follower`, and what they say.
//
// Threads:   values.
// Errors:    from(): CONFIG_ERROR, told through the Config with the option's path.
#pragma once

#include <cstdint>
#include <string>

#include "kvhost/config.hpp"
#include "kvhost/options.hpp"
#include "kvhost/result.hpp"
#include "node/stream.hpp"
#include "protocol/members.hpp"

namespace kvhost::leader_follower {

inline constexpr uint64_t kDefaultRetention = uint64_t{256} << 20;
inline constexpr uint64_t kDefaultMaxRetention = uint64_t{1} << 30;

inline constexpr auto kPeerOptions = kvhost::options(
    kvhost::string("id").doc("the peer's [node] id (default: the host part of its address)"),
    kvhost::address("address").required().doc(
        "the address on which the peer listens for replication"));

inline constexpr auto kLeaderFollowerOptions = kvhost::options(
    kvhost::string("cluster_id", "kvhost")
        .doc("the name of the cluster; nodes with a different name are refused"),
    kvhost::address("listen", "127.0.0.1:10001")
        .doc("the address to listen on for connections from peers"),
    kvhost::string("address").doc(
        "the address at which peers reach this node (default: its entry in `peers`, or `listen`)"),
    kvhost::string("advertise")
        .doc("the URL (http://HOST:PORT) that clients are redirected to when this node is the "
             "leader"),
    kvhost::tables("peers", kPeerOptions)
        .doc("the nodes of the cluster; this node may be among them"),
    kvhost::integer("write_quorum", 0)
        .min(0)
        .max(1000)
        .unit("nodes")
        .doc("the number of nodes that must have a write on disk before it is acknowledged; 0 "
             "means a majority. The leader's setting applies to the whole cluster"),
    kvhost::integer("read_quorum", 0)
        .min(0)
        .max(1000)
        .unit("nodes")
        .doc("the number of nodes that a linearizable read consults; 0 means (cluster size − "
             "write_quorum + 1)"),
    kvhost::string("leader").doc(
        "the id of a new cluster's first leader (default: the id that sorts first)"),
    kvhost::choice("bootstrap", "new", "new", "existing")
        .doc("what a node without cluster data does: \"new\" lets the node named by `leader` form "
             "a new cluster, and \"existing\" waits for `kvctl cluster form` or `kvctl cluster "
             "add`"),
    kvhost::boolean("forward", true).doc("whether followers forward requests to the leader"),
    kvhost::duration("heartbeat_interval", "50ms")
        .alias("heartbeat")
        .min("5ms")
        .max("10s")
        .doc("the interval between heartbeats from an idle leader"),
    kvhost::duration("peer_timeout", "2s")
        .min("50ms")
        .max("10m")
        .doc("a peer that is silent for this long is considered unreachable"),
    kvhost::duration("resume_delay", "500ms")
        .min("10ms")
        .max("10m")
        .doc("how long a restarted leader waits before it resumes leading, in case another node "
             "has been promoted"),
    kvhost::size("log_retention", "256MiB")
        .alias("retain_log")
        .min("0B")
        .doc("how much log to keep so that a returning follower can catch up"),
    kvhost::size("retain_log_max", "1GiB")
        .min("1MiB")
        .doc("the maximum amount of log to keep for a lagging follower; a follower that is further "
             "behind receives a checkpoint"),
    kvhost::size("checkpoint_rate", "64MiB")
        .alias("snapshot_rate")
        .min("0B")
        .doc("the rate limit for sending checkpoints to followers, in bytes per second; 0 means no "
             "limit"),
    kvhost::file_path("tls_ca").doc(
        "the certificate of the CA that signs the certificates of all nodes"),
    kvhost::file_path("tls_cert")
        .doc("this node's certificate, which must be issued for the node's id"),
    kvhost::file_path("tls_key").doc("the private key for tls_cert"));

struct LeaderFollowerOptions {
  std::string cluster_id;
  std::string listen;
  std::string advertise;
  Members members;  // this node included
  std::string leader;  // of a new cluster
  bool may_bootstrap = true;
  bool forward = true;
  Nanos heartbeat = 0;
  Nanos peer_timeout = 0;
  Nanos resume_delay = 0;
  uint64_t retain_log = 0;
  uint64_t retain_log_max = 0;
  uint64_t checkpoint_rate = 0;
  TlsFiles tls;

  static Result<LeaderFollowerOptions> from(const Config& config, const std::string& node_id);
};

}  // namespace kvhost::leader_follower
