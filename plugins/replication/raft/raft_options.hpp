// The options of the strategy, declared once, and as the JSON that the core reads.
#pragma once

#include <string>

#include "kvhost/config.hpp"
#include "kvhost/context.hpp"
#include "kvhost/options.hpp"

namespace kvhost::raft {

inline constexpr auto kPeerOptions = kvhost::options(
    kvhost::string("id").doc("the peer's [node] id (default: the host part of its address)"),
    kvhost::address("address").required().doc(
        "the address on which the peer listens for replication"));

inline constexpr auto kRaftOptions = kvhost::options(
    kvhost::string("cluster_id", "kvhost")
        .doc("the name of the cluster; it must be the same on all nodes"),
    kvhost::address("listen", "127.0.0.1:10001")
        .doc("the address to listen on for connections from peers"),
    kvhost::string("address").doc(
        "the address at which peers reach this node (default: its entry in `peers`, or `listen`)"),
    kvhost::string("advertise")
        .doc("the address that clients are redirected to when this node is the leader"),
    kvhost::tables("peers", kPeerOptions)
        .doc("the nodes of the cluster; this node may be among them"),
    kvhost::choice("bootstrap", "new", "new", "existing")
        .doc("what a node without cluster data does: \"new\" forms a new cluster, and \"existing\" "
             "waits for `kvctl cluster form` or `kvctl cluster add`"),
    kvhost::boolean("forward", true).doc("whether followers forward requests to the leader"),
    kvhost::duration("heartbeat_interval", "50ms")
        .alias("heartbeat")
        .min("5ms")
        .max("10s")
        .doc("the interval between heartbeats from the leader"),
    kvhost::duration("election_timeout", "400ms")
        .min("20ms")
        .max("60s")
        .doc("how long a follower waits without a heartbeat before it starts an election; "
             "randomized up to twice this value"),
    kvhost::file_path("tls_ca").doc("the certificate of the cluster's CA; setting it enables TLS"),
    kvhost::file_path("tls_cert")
        .doc("this node's certificate, which must be issued for the node's id"),
    kvhost::file_path("tls_key").doc("the private key for tls_cert"),
    kvhost::size("log_retention", "256MiB")
        .alias("retain_log")
        .doc("how much log to keep for lagging followers; a follower that is further behind "
             "receives a checkpoint. At least 1 MiB is kept"),
    kvhost::size("log_cache", "64MiB")
        .min("64KiB")
        .doc("the memory for caching the newest log entries; at most 65536 entries are cached"),
    kvhost::size("checkpoint_rate", "64MiB")
        .alias("snapshot_rate")
        .doc("the rate limit for sending checkpoints, in bytes per second; 0 means no limit"));

std::string core_config(const Config& config, const NodeInfo& node);

}  // namespace kvhost::raft
