#include "init_layout.hpp"

#include <algorithm>
#include <cctype>
#include <fstream>
#include <iterator>

#include "json_path.hpp"
#include "kvhost/size_text.hpp"
#include "secrets.hpp"
#include "text.hpp"
#include "transfer/text_input.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int64_t kMostNewNodes = 15;
constexpr int64_t kMostNewShards = 100;
constexpr std::array<int64_t, 5> kDefaultPorts = {8080, 9090, 6380, 2112, 10001};
constexpr int64_t kPortsPerNode = 10;
// With more nodes on one host, the default TCP ports would reach the default replication ports.
constexpr int64_t kMostNodesOnHost = 900;

bool is_host_name(const std::string& host) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_' || c == ':';
  };
  return !host.empty() && std::ranges::all_of(host, is_allowed) &&
         std::ranges::count(host, ':') != 1 && host != "0.0.0.0" && host != "::";
}

// `shard` counts from 1, and is 0 without sharding.
Status add_new_node(Layout& layout, const std::string& host, int64_t shard) {
  if (!is_host_name(host)) {
    return {StatusCode::INVALID_ARGUMENT,
            "--hosts: expected a host name or IP address without a port, found \"" + host + "\""};
  }
  const std::optional<int64_t> base_port = layout.base_port;
  const int64_t earlier = std::ranges::count(layout.nodes, host, &NewNode::host);
  const int64_t last_base = 65535 - earlier * kPortsPerNode - std::ssize(kDefaultPorts) + 1;
  if (base_port && (*base_port < 1 || *base_port > last_base)) {
    return {StatusCode::INVALID_ARGUMENT, "--base-port: the ports must lie between 1 and 65535"};
  }
  if (layout.is_packaged && earlier > 0) {
    return {StatusCode::INVALID_ARGUMENT,
            "--package: the service runs one node on a machine, but " + host +
                " would have several; give each node its own machine in --hosts"};
  }
  if (earlier >= kMostNodesOnHost) {
    return {StatusCode::INVALID_ARGUMENT, "--hosts: at most 900 nodes can share one host"};
  }
  NewNode node{"node" + std::to_string(layout.nodes.size() + 1),
               shard == 0 ? "" : "shard" + std::to_string(shard), host, kDefaultPorts};
  int64_t next = base_port.value_or(0) + earlier * kPortsPerNode;
  for (int64_t& port : node.ports) port = base_port ? next++ : port + earlier;
  layout.nodes.push_back(std::move(node));
  return {};
}

// Returns the number of shards.
Result<int64_t> read_layout(const std::string& path, Layout& layout) {
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return Status(
        StatusCode::INVALID_ARGUMENT,
        path + " cannot be read; --add-shard needs a directory that `kvctl init --shards` wrote");
  }
  KVHOST_TRY_ASSIGN(std::string bytes, read_all(file, path));
  KVHOST_TRY_ASSIGN(const std::string text, decode_text(std::move(bytes), path));
  boost::system::error_code failure;
  const boost::json::value saved = boost::json::parse(text, failure);
  const Status invalid(StatusCode::INVALID_ARGUMENT, path + " is not a layout file of format 1");
  layout.cluster_id = text_at(saved, {"cluster"});
  layout.is_secure = text_at(saved, {"secure"}) != "false";
  layout.is_packaged = text_at(saved, {"package"}) == "true";
  layout.base_port = parse_integer(text_at(saved, {"base_port"}));
  if (text_at(saved, {"format"}) != "1" || !is_host_name(layout.cluster_id)) return invalid;
  int64_t shards = 0;
  for (const boost::json::value& shard : array_at(saved, {"shards"})) {
    ++shards;
    if (array_at(shard, {"hosts"}).empty()) return invalid;
    for (const boost::json::value& host : array_at(shard, {"hosts"})) {
      if (!host.is_string() || !add_new_node(layout, host.get_string().c_str(), shards))
        return invalid;
    }
  }
  layout.existing = layout.nodes.size();
  return shards == 0 ? Result<int64_t>(invalid) : shards;
}

}  // namespace

Result<Layout> Layout::plan(Invocation& call, const std::filesystem::path& directory) {
  std::vector<std::string> hosts = call.list_option("hosts");
  KVHOST_TRY_ASSIGN(const auto given_count, call.integer_option("nodes"));
  KVHOST_TRY_ASSIGN(const auto given_shards, call.integer_option("shards"));
  const int64_t shards = given_shards.value_or(1);
  if (shards < 1 || shards > kMostNewShards) {
    return call.usage("--shards: expected 1 to 100, found " + std::to_string(shards));
  }
  Layout layout;
  int64_t first_shard = given_shards ? 1 : 0;
  int64_t usual_count = 1;
  if (call.has("add-shard")) {
    if (given_shards || call.has("base-port") || call.has("no-security") || call.has("package")) {
      return call.usage("--add-shard can be combined only with --nodes and --hosts");
    }
    KVHOST_TRY_ASSIGN(const int64_t last, read_layout(directory / kLayoutFile, layout));
    first_shard = last + 1;
    usual_count = std::ssize(layout.group_of(layout.nodes.back()));
    if (!call.has("hosts") && !Address{layout.nodes.back().host}.is_loopback()) {
      return call.usage("--add-shard needs --hosts, because the cluster spans several machines");
    }
  } else {
    layout.cluster_id = "kvhost-" + users::sha256(users::new_token()).substr(0, 8);
    layout.is_secure = !call.has("no-security");
    layout.is_packaged = call.has("package");
    KVHOST_TRY_ASSIGN(layout.base_port, call.integer_option("base-port"));
  }

  const int64_t count = given_count.value_or(
      hosts.empty() ? usual_count : std::max<int64_t>(1, std::ssize(hosts) / shards));
  if (count < 1 || count > kMostNewNodes) {
    return call.usage("--nodes: expected 1 to 15, found " + std::to_string(count));
  }
  if (!call.has("hosts")) hosts.assign(static_cast<std::size_t>(count * shards), "127.0.0.1");
  if (std::ssize(hosts) != count * shards) {
    return call.usage("--hosts: expected one host for each node, but found " +
                      count_text(hosts.size(), "host") + " for " +
                      count_text(count * shards, "node"));
  }
  for (int64_t i = 0; i < count * shards; ++i) {
    const Status added =
        add_new_node(layout, hosts[static_cast<std::size_t>(i)], first_shard + i / count);
    if (!added.is_ok()) return call.usage(added.message());
  }
  return layout;
}

std::string Layout::to_json() const {
  boost::json::array shards;
  for (const NewNode& node : nodes) {
    if (shards.empty() || text_at(shards.back(), {"id"}) != node.shard) {
      shards.push_back(boost::json::object{{"id", node.shard}, {"hosts", boost::json::array()}});
    }
    shards.back().at("hosts").as_array().emplace_back(node.host);
  }
  boost::json::object saved{
      {"format", 1}, {"cluster", cluster_id}, {"secure", is_secure}, {"shards", std::move(shards)}};
  if (is_packaged) saved["package"] = true;
  if (base_port) saved["base_port"] = *base_port;
  return serialize(saved) + "\n";
}

std::vector<NewNode> Layout::new_nodes() const {
  return {nodes.begin() + static_cast<std::ptrdiff_t>(existing), nodes.end()};
}

std::vector<NewNode> Layout::group_of(const NewNode& node) const {
  std::vector<NewNode> group;
  std::ranges::copy_if(nodes, std::back_inserter(group),
                       [&](const NewNode& other) { return other.shard == node.shard; });
  return group;
}

}  // namespace kvhost::kvctl
