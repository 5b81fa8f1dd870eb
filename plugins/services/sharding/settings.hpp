// The options of the service.
//
// Threads:   a value.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kvhost/client/types.hpp"
#include "kvhost/config.hpp"
#include "kvhost/options.hpp"

namespace kvhost::sharding {

inline constexpr auto kServiceOptions = options(
    string("cluster").required().doc("the name of the sharded cluster; the same on all its nodes"),
    string("shard").required().doc(
        "the id of this node's shard; the same on all nodes of the group"),
    strings("first_shard")
        .doc("tcp addresses of the first shard's nodes, for the first contact; leave it empty on "
             "the first shard"),
    strings("initial_shards")
        .doc("on the first shard of a new cluster: the other shards, which get equal shares of the "
             "slots"),
    strings("advertise")
        .doc(
            "addresses for redirects, as \"resp=HOST:PORT\"; the default for each transport is its "
            "listen address, with the host of the raft address in place of a wildcard"),
    size("move_rate", "32MiB")
        .min("4KiB")
        .doc("how much a move copies per second, unless --rate is given"),
    boolean("drill", false)
        .doc("let a restored copy serve its own slots alone; it can never join its cluster again"),
    string("user").doc("the user as whom this node logs in to other shards; a token needs none"),
    string("token").secret().doc(
        "that user's token or password; the user needs the right \"shard\""),
    file_path("tls_ca").doc("use TLS to other shards, and trust the authorities in this file"),
    file_path("tls_cert").doc("the client certificate for other shards"),
    file_path("tls_key").doc("the private key for tls_cert"));

// Delivers a message to the node at an endpoint, and returns the reply.
using Wire = std::function<Result<std::string>(const std::string& endpoint, std::string_view op,
                                               std::string_view body)>;

struct Settings {
  std::string cluster;
  std::string shard;
  std::vector<std::string> first_shard;
  std::vector<std::string> initial_shards;
  std::map<std::string, std::string> advertised;  // by transport
  uint64_t bytes_per_second = 0;
  bool is_drill = false;
  client::ClientOptions peers;
  Wire wire;  // if set, it takes the place of TCP

  static Result<Settings> read(const Config& config);
  bool is_first() const { return first_shard.empty(); }
  // Whether the group serves all slots until it has an ownership record.
  bool serves_all() const { return is_first() && initial_shards.empty() && !is_drill; }
};

}  // namespace kvhost::sharding
