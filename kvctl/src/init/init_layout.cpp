#include "init/init_layout.hpp"

#include <algorithm>
#include <cctype>
#include <fstream>
#include <iterator>

#include "json_path.hpp"
#include "kvhost/read_file.hpp"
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
  return !host.empty() && !host.starts_with('-') && std::ranges::all_of(host, is_allowed) &&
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

// Returns 0 unless the id has the form "shard7".
int64_t shard_number(const std::string& id) {
  return id.starts_with("shard") ? std::max<int64_t>(0, parse_integer(id.substr(5)).value_or(0))
                                 : 0;
}

Status read_layout(const std::string& path, Layout& layout) {
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return {StatusCode::INVALID_ARGUMENT,
            path +
                " cannot be read; expected a directory that `kvctl init` wrote for a cluster "
                "with --nodes, --hosts or --shards"};
  }
  KVHOST_TRY_ASSIGN(std::string bytes, read_all(file, path, uint64_t{16} << 20));
  KVHOST_TRY_ASSIGN(const std::string text, decode_text(std::move(bytes), path));
  boost::system::error_code failure;
  const boost::json::value saved = boost::json::parse(text, failure);
  Status invalid(StatusCode::INVALID_ARGUMENT, path + " is not a layout file of format 1 or 2");
  layout.cluster_id = text_at(saved, {"cluster"});
  layout.is_secure = text_at(saved, {"secure"}) != "false";
  layout.is_packaged = text_at(saved, {"package"}) == "true";
  layout.base_port = parse_integer(text_at(saved, {"base_port"}));
  const std::string format = text_at(saved, {"format"});
  if ((format != "1" && format != "2") || !is_host_name(layout.cluster_id)) return invalid;
  int64_t position = 0;
  for (const boost::json::value& group : array_at(saved, {"shards"})) {
    const int64_t shard = format == "1" ? ++position : shard_number(text_at(group, {"id"}));
    if (array_at(group, {"hosts"}).empty()) return invalid;
    for (const boost::json::value& host : array_at(group, {"hosts"})) {
      if (!host.is_string() || !add_new_node(layout, host.get_string().c_str(), shard))
        return invalid;
      layout.nodes.back().is_joiner = text_at(group, {"joined"}) == "true";
    }
  }
  return layout.nodes.empty() ? invalid : Status();
}

// The text between `start` and the next quotation mark.
std::string setting_after(const std::string& text, const std::string& start) {
  const std::size_t at = text.find(start);
  if (at == std::string::npos) return {};
  const std::size_t first = at + start.size();
  return text.substr(first, text.find('"', first) - first);
}

// Release 0.2.0 wrote no layout file without shards, but the first node's file lists all nodes.
std::optional<Layout> infer_layout(const std::filesystem::path& directory) {
  const std::string text = read_init_file(directory / "node1/node.toml").value_or("");
  Layout layout;
  layout.cluster_id = setting_after(text, "\ncluster_id = \"");
  layout.is_secure = text.find("\ntls_ca = ") != std::string::npos;
  layout.is_packaged = setting_after(text, "\ndata_dir = \"") == "/var/lib/kvhost/data";
  Result<Address> address = Address::parse(setting_after(text, "\naddress = \""));
  if (!address || text.find("plugin = \"sharding\"") != std::string::npos) return std::nullopt;
  if (address->port != kDefaultPorts.back()) {
    layout.base_port = address->port - static_cast<int64_t>(Port::kPeer);
  }
  while (address) {
    if (!add_new_node(layout, address->host, 0) ||
        layout.nodes.back().address(Port::kPeer) != address->to_string()) {
      return std::nullopt;
    }
    const std::string next = "node" + std::to_string(layout.nodes.size() + 1);
    address = Address::parse(setting_after(text, "{ id = \"" + next + "\", address = \""));
  }
  return layout.is_replicated() ? std::optional(layout) : std::nullopt;
}

Result<Layout> existing_layout(const std::filesystem::path& directory) {
  std::error_code failure;
  std::optional<Layout> layout;
  if (!exists(directory / kLayoutFile, failure)) layout = infer_layout(directory);
  if (!layout) KVHOST_TRY(read_layout(directory / kLayoutFile, layout.emplace()));
  layout->existing = layout->nodes.size();
  return std::move(*layout);
}

Result<Layout> plan_joiner(Invocation& call, const std::filesystem::path& directory) {
  for (const char* const other : {"nodes", "shards", "add-shard", "base-port", "no-security"}) {
    if (call.has(other)) {
      return call.usage(std::string("--add-node cannot be combined with --") + other);
    }
  }
  KVHOST_TRY_ASSIGN(Layout layout, existing_layout(directory));
  if (call.has("package") && !layout.is_packaged) {
    return call.usage("--package: the cluster's other nodes were written without it");
  }
  const std::string shard = call.option("shard").value_or("");
  const auto sibling = std::ranges::find(layout.nodes, shard, &NewNode::shard);
  if (sibling == layout.nodes.end()) {
    return call.usage(shard.empty() ? "--add-node needs --shard, because the cluster is sharded"
                                    : "--shard: the cluster has no shard \"" + shard + "\"");
  }
  if (!call.has("hosts") && !Address{sibling->host}.is_loopback()) {
    return call.usage("--add-node needs --hosts, because the cluster spans several machines");
  }
  const std::vector<std::string> hosts =
      call.has("hosts") ? call.list_option("hosts") : std::vector<std::string>{"127.0.0.1"};
  if (hosts.size() != 1) {
    return call.usage("--hosts: expected one host, but found " + count_text(hosts.size(), "host"));
  }
  if (const Status added = add_new_node(layout, hosts[0], shard_number(shard)); !added) {
    return call.usage(added.message());
  }
  layout.nodes.back().is_joiner = true;
  return layout;
}

}  // namespace

Result<std::string> read_init_file(const std::filesystem::path& path) {
  return read_file(path, 16 << 20);
}

Result<Layout> Layout::plan(Invocation& call, const std::filesystem::path& directory) {
  if (call.has("add-node")) return plan_joiner(call, directory);
  if (call.has("shard")) return call.usage("--shard needs --add-node");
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
    KVHOST_TRY_ASSIGN(layout, existing_layout(directory));
    if (!layout.is_sharded()) {
      return Status(StatusCode::INVALID_ARGUMENT,
                    "--add-shard needs a directory that `kvctl init --shards` wrote");
    }
    const NewNode last = std::ranges::max(
        layout.nodes, {}, [](const NewNode& node) { return shard_number(node.shard); });
    first_shard = shard_number(last.shard) + 1;
    usual_count = std::ranges::count(layout.group_of(last), false, &NewNode::is_joiner);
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

Result<Layout> Layout::moved(Invocation& call, const std::filesystem::path& directory) {
  Result<Layout> old = existing_layout(directory);
  std::error_code failure;
  if (!old && exists(directory / "node1", failure) && !exists(directory / "node2", failure)) {
    old = Layout();  // A standalone node has no layout file.
    KVHOST_TRY(add_new_node(*old, "127.0.0.1", 0));
  }
  if (!old) return old;
  const std::vector<std::string> hosts = call.list_option("hosts");
  if (hosts.size() != old->nodes.size()) {
    return call.usage("--hosts: expected one host for each of node1 to " + old->nodes.back().id +
                      ", but found " + count_text(hosts.size(), "host"));
  }
  Layout layout = *old;
  layout.nodes.clear();
  for (const NewNode& node : old->nodes) {
    const Status added = add_new_node(layout, hosts[layout.nodes.size()], shard_number(node.shard));
    if (!added.is_ok()) return call.usage(added.message());
    layout.nodes.back().is_joiner = node.is_joiner;
    if (layout.nodes.back().ports == node.ports) continue;
    return call.usage("--hosts: the nodes that shared a host must still share one, and no others");
  }
  return layout;
}

std::string Layout::to_json() const {
  boost::json::array shards;
  for (const NewNode& node : nodes) {
    if (shards.empty() || node.is_joiner || text_at(shards.back(), {"id"}) != node.shard) {
      shards.push_back(boost::json::object{{"id", node.shard}, {"hosts", boost::json::array()}});
    }
    if (node.is_joiner) shards.back().as_object()["joined"] = true;
    shards.back().at("hosts").as_array().emplace_back(node.host);
  }
  // In format 1, each entry is one shard. In format 2, an id can be empty or repeated.
  const int format = is_sharded() && std::ranges::none_of(nodes, &NewNode::is_joiner) ? 1 : 2;
  boost::json::object saved{{"format", format},
                            {"cluster", cluster_id},
                            {"secure", is_secure},
                            {"shards", std::move(shards)}};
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
