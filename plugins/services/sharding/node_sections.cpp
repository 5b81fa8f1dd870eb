#include "node_sections.hpp"

#include <algorithm>
#include <boost/json.hpp>

#include "kvhost/address.hpp"
#include "kvhost/transport_address.hpp"

namespace kvhost::sharding {
namespace {

namespace json = boost::json;

// Null if the member is missing.
const json::value& member_at(const json::value& from, std::string_view pointer) {
  static const json::value kMissing;
  boost::system::error_code failure;
  const json::value* const found = from.find_pointer(pointer, failure);
  return found == nullptr ? kMissing : *found;
}

std::string string_at(const json::value& from, std::string_view pointer) {
  const json::string* const text = member_at(from, pointer).if_string();
  return text == nullptr ? std::string() : std::string(*text);
}

uint64_t number_at(const json::value& from, std::string_view pointer) {
  boost::system::error_code failure;
  return member_at(from, pointer).to_number<uint64_t>(failure);
}

json::array items_at(const json::value& from, std::string_view pointer) {
  const json::array* const items = member_at(from, pointer).if_array();
  return items == nullptr ? json::array() : *items;
}

Result<json::value> read_section(const Store& store, std::string_view name) {
  KVHOST_TRY_ASSIGN(const std::string text, store.info(name));
  return json::parse(text);
}

bool is_wildcard(const std::string& host) {
  return host.empty() || host == "0.0.0.0" || host == "::";
}

}  // namespace

Result<ShardNode> describe_own_node(const Settings& settings, const Store& store) {
  KVHOST_TRY_ASSIGN(const json::value status, read_section(store, "status"));
  const std::string strategy = string_at(status, "/replication/strategy");
  if (strategy.empty())
    return Status(StatusCode::STARTING, "the node does not report its strategy");
  const json::array traits = items_at(status, "/replication/traits");
  for (const char* const needed : {"own-log", "linearizable", KVHOST_SHARD_TRAIT}) {
    if (std::find(traits.begin(), traits.end(), needed) != traits.end()) continue;
    return Status(StatusCode::CONFIG_ERROR,
                  "a shard must be a raft group, even if it has only one node; set [replication] "
                  "plugin = \"raft\", or name another strategy with its own log, elections and "
                  "linearizable reads");
  }
  KVHOST_TRY_ASSIGN(const json::value config, read_section(store, "config"));
  std::string raft_address = string_at(config, "/replication/options/address");
  if (raft_address.empty()) raft_address = string_at(config, "/replication/options/listen");
  const std::string raft_host = Address::parse(raft_address).value_or(Address()).host;

  ShardNode node{string_at(status, "/node/id"), settings.advertised};
  std::map<std::string, bool> first_uses_tls;
  for (const json::value& transport : items_at(status, "/transports")) {
    std::string name = string_at(transport, "/name");
    const json::value* const tls =
        transport.is_object() ? transport.get_object().if_contains("tls") : nullptr;
    const bool uses_tls = tls != nullptr && *tls == true;
    if (first_uses_tls.try_emplace(name, uses_tls).first->second != uses_tls) {
      name = alternate_name(name, uses_tls);
    }
    Result<Address> address = Address::parse(string_at(transport, "/addresses/0"));
    if (!address || node.addresses.contains(name)) continue;
    if (is_wildcard(address->host)) address->host = raft_host;
    if (is_wildcard(address->host)) {
      return Status(StatusCode::CONFIG_ERROR, "the transport " + name +
                                                  " listens on all addresses; name one of them in "
                                                  "the option advertise");
    }
    node.addresses[name] = address->to_string();
  }
  if (node.addresses.contains("tcp")) return node;
  return Status(
      StatusCode::CONFIG_ERROR,
      "shards reach each other over the transport tcp; add a [[transport]] section for it");
}

Status check_planned_node(const Settings& settings, const Store& store) {
  // A host before 0.5.0 describes nothing until it has opened the data.
  const Result<json::value> status = read_section(store, "status");
  if (!status || string_at(*status, "/node/id").empty() || !is_starting(store)) return {};
  const Status suits = describe_own_node(settings, store).status();
  return suits.code() == StatusCode::CONFIG_ERROR ? suits : Status();
}

Result<NodeStatus> read_node_status(const Store& store) {
  KVHOST_TRY_ASSIGN(const json::value section, read_section(store, "status"));
  NodeStatus status;
  status.leader = string_at(section, "/replication/view/leader");
  for (const json::value& peer : items_at(section, "/replication/view/peers")) {
    // If the map listed a standby, clients would use it, and its recovery would be admitted
    // unasked.
    if (string_at(peer, "/vote") == "never") continue;
    status.members.push_back(
        {string_at(peer, "/id"), {}, member_at(peer, "/connected") != json::value(false)});
  }
  if (string_at(section, "/replication/view/membership") == "member") {
    status.members.push_back({string_at(section, "/node/id"), {}, true});
  }
  std::ranges::sort(status.members, {}, &ShardNode::id);
  status.incarnation = string_at(section, "/database/incarnation");
  for (const json::value& ancestor : items_at(section, "/database/ancestors")) {
    status.ancestors.push_back(string_at(ancestor, ""));
  }
  status.first_version = number_at(section, "/database/first_version");
  status.table_bytes = number_at(section, "/engine/table_bytes");
  return status;
}

bool is_starting(const Store& store) {
  const Result<json::value> ready = read_section(store, "ready");
  return !ready || string_at(*ready, "/state") == "starting";
}

}  // namespace kvhost::sharding
