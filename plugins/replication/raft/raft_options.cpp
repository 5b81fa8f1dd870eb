#include "raft_options.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "kvhost/address.hpp"
#include "kvhost/log_retention.hpp"

namespace kvhost::raft {

namespace json = boost::json;

std::string core_config(const Config& config, const NodeInfo& node) {
  json::array peers;
  std::string own_address = config.string("address");
  bool is_listed = false;
  for (std::size_t i = 0; i < config.count("peers"); ++i) {
    const std::string peer = Config::element("peers", i);
    const std::string address = config.string(peer + ".address");
    std::string id = config.string(peer + ".id");
    if (const auto parts = Address::parse(address); parts && id.empty()) id = parts->host;
    // The core rejects a second entry with this node's id.
    if (id == node.node_id && !std::exchange(is_listed, true)) {
      if (own_address.empty()) own_address = address;
      continue;
    }
    peers.push_back(json::object{{"id", id}, {"address", address}});
  }
  constexpr uint64_t kDefaultRetention = uint64_t{256} << 20;
  uint64_t retention = config.bytes("log_retention");
  if (retention == kDefaultRetention) retention = retention_for_disk(retention, node.data_dir);
  return json::serialize(json::object{
      {"node_id", node.node_id},
      {"data_dir", node.data_dir},
      {"cluster_id", config.string("cluster_id")},
      {"listen", config.string("listen")},
      {"address", own_address},
      {"advertise", config.string("advertise")},
      {"peers", std::move(peers)},
      {"bootstrap", config.string("bootstrap")},
      {"heartbeat_interval", config.duration("heartbeat_interval").count()},
      {"election_timeout", config.duration("election_timeout").count()},
      {"tls_ca", config.string("tls_ca")},
      {"tls_cert", config.string("tls_cert")},
      {"tls_key", config.string("tls_key")},
      {"known_peers_only", !node.allow_insecure && config.string("tls_cert").empty()},
      {"log_retention", std::max(retention, uint64_t{1} << 20)},
      {"log_cache", config.bytes("log_cache")},
      {"snapshot_rate", config.bytes("checkpoint_rate")},
  });
}

}  // namespace kvhost::raft
