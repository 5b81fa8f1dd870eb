// init: writes the configuration, certificates and root token for one node or a raft cluster.
#include <algorithm>
#include <filesystem>
#include <map>

#include "command_table.hpp"
#include "kvhost/address.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/tls/authority.hpp"
#include "private_file.hpp"
#include "secrets.hpp"
#include "users_file.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int64_t kMostNewNodes = 15;
constexpr int kAuthorityDays = 3650;
// Some clients reject a server certificate with a longer life.
constexpr int kCertificateDays = 825;

enum class Port : uint8_t { kHttp, kTcp, kResp, kMetrics, kPeer };
constexpr std::array<int64_t, 5> kDefaultPorts = {8080, 9090, 6380, 2112, 10001};
constexpr int64_t kPortsPerNode = 10;

struct NewNode {
  std::string id;
  std::string host;
  std::array<int64_t, 5> ports;

  std::string address(Port port, const std::string& at) const {
    return Address{at, static_cast<uint16_t>(ports.at(static_cast<std::size_t>(port)))}.to_string();
  }
  std::string address(Port port) const { return address(port, host); }
  // A machine behind NAT cannot bind the address by which others know it.
  std::string listen(Port port) const {
    if (Address{host}.is_loopback()) return address(port);
    return address(port, host.find(':') == std::string::npos ? "0.0.0.0" : "::");
  }
};

// The content of each file, by its path below the directory.
using NewFiles = std::map<std::string, std::string>;

Result<std::vector<NewNode>> plan_new_nodes(Invocation& call) {
  std::vector<std::string> hosts = call.list_option("hosts");
  KVHOST_TRY_ASSIGN(const auto given_count, call.integer_option("nodes"));
  KVHOST_TRY_ASSIGN(const auto base_port, call.integer_option("base-port"));
  const int64_t count = given_count.value_or(std::max<int64_t>(1, std::ssize(hosts)));
  if (count < 1 || count > kMostNewNodes) {
    return call.usage("--nodes: expected 1 to 15, found " + std::to_string(count));
  }
  if (!call.has("hosts")) hosts.assign(static_cast<std::size_t>(count), "127.0.0.1");
  if (std::ssize(hosts) != count) {
    return call.usage("--hosts: expected one host for each node, but found " +
                      count_text(hosts.size(), "host") + " for " + count_text(count, "node"));
  }
  std::vector<NewNode> nodes;
  for (const std::string& host : hosts) {
    const auto is_allowed = [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_' || c == ':';
    };
    if (!std::ranges::all_of(host, is_allowed) || std::ranges::count(host, ':') == 1 ||
        host == "0.0.0.0" || host == "::") {
      return call.usage("--hosts: expected a host name or IP address without a port, found \"" +
                        host + "\"");
    }
    const int64_t earlier = std::ranges::count(nodes, host, &NewNode::host);
    const int64_t last_base = 65535 - earlier * kPortsPerNode - std::ssize(kDefaultPorts) + 1;
    if (base_port && (*base_port < 1 || *base_port > last_base)) {
      return call.usage("--base-port: the ports must lie between 1 and 65535");
    }
    NewNode node{"node" + std::to_string(nodes.size() + 1), host, kDefaultPorts};
    int64_t next = base_port.value_or(0) + earlier * kPortsPerNode;
    for (int64_t& port : node.ports) port = base_port ? next++ : port + earlier;
    nodes.push_back(std::move(node));
  }
  return nodes;
}

std::string replication_section(const NewNode& node, const std::vector<NewNode>& nodes,
                                const std::string& cluster_id, bool is_secure) {
  std::string text = "\n[replication]\nplugin = \"raft\"\n[replication.options]\ncluster_id = \"" +
                     cluster_id + "\"\nlisten = \"" + node.listen(Port::kPeer) +
                     "\"\naddress = \"" + node.address(Port::kPeer) + "\"\nadvertise = \"" +
                     (is_secure ? "https://" : "http://") + node.address(Port::kHttp) +
                     "\"\npeers = [\n";
  for (const NewNode& peer : nodes) {
    if (peer.id == node.id) continue;
    text += "  { id = \"" + peer.id + "\", address = \"" + peer.address(Port::kPeer) + "\" },\n";
  }
  text += "]\n";
  if (is_secure)
    text += "tls_ca = \"peer-ca.crt\"\ntls_cert = \"peer.crt\"\ntls_key = \"peer.key\"\n";
  return text;
}

constexpr const char* kSecuritySections = R"(
[security.tls]
cert = "server.crt"
key = "server.key"
client_ca = "ca.crt"

[security.audit]
file = "audit.jsonl"

[[security.authenticator]]
plugin = "static"
options = { file = "users.toml" }

# Give every node the same roles. For example:
# [[security.role]]
# name = "orders"
# grants = [{ prefix = "orders/", access = "write" }]
)";

std::string node_file(const NewNode& node, const std::vector<NewNode>& nodes,
                      const std::string& cluster_id, bool is_secure) {
  std::string text = "[node]\nid = \"" + node.id + "\"\ndata_dir = \"data\"\n";
  for (const auto& [plugin, port] :
       {std::pair("http", Port::kHttp), {"tcp", Port::kTcp}, {"resp", Port::kResp}}) {
    text += std::string("\n[[transport]]\nplugin = \"") + plugin + "\"\noptions = { listen = \"" +
            node.listen(port) + "\" }\n";
  }
  text +=
      "\n[metrics]\noptions = { listen = \"" + node.address(Port::kMetrics, "127.0.0.1") + "\" }\n";
  if (nodes.size() > 1) text += replication_section(node, nodes, cluster_id, is_secure);
  return is_secure ? text + kSecuritySections : text;
}

void add_key_pair(NewFiles& files, const std::string& stem, const tls::KeyPair& pair) {
  files[stem + ".crt"] = pair.certificate;
  files[stem + ".key"] = pair.key;
}

Status add_credentials(NewFiles& files, const std::vector<NewNode>& nodes,
                       const std::string& cluster_id) {
  const std::string token = users::new_token();
  files["root.token"] = token + "\n";
  KVHOST_TRY_ASSIGN(const auto ca, tls::create_authority(cluster_id + " clients", kAuthorityDays));
  KVHOST_TRY_ASSIGN(const auto peers, tls::create_authority(cluster_id + " peers", kAuthorityDays));
  add_key_pair(files, "ca", ca);
  if (nodes.size() > 1) add_key_pair(files, "peer-ca", peers);
  for (const NewNode& node : nodes) {
    files[node.id + "/users.toml"] = std::string(users::kEmptyFile) + "\n" +
                                     users::user_text({"root", {"root"}, users::sha256(token)});
    files[node.id + "/ca.crt"] = ca.certificate;
    // The same authority signs client certificates. A colon keeps this name from being a user's.
    KVHOST_TRY_ASSIGN(
        const auto server,
        tls::issue_certificate(ca, "server:" + node.id,
                               {node.host, "localhost", "127.0.0.1", "::1"}, kCertificateDays));
    add_key_pair(files, node.id + "/server", server);
    if (nodes.size() == 1) break;
    KVHOST_TRY_ASSIGN(const auto peer, tls::issue_certificate(peers, node.id, {node.id, node.host},
                                                              kCertificateDays));
    add_key_pair(files, node.id + "/peer", peer);
    files[node.id + "/peer-ca.crt"] = peers.certificate;
  }
  return {};
}

Status write_new_files(const std::filesystem::path& directory, const NewFiles& files) {
  using std::filesystem::perms;
  for (const auto& [name, content] : files) {
    const std::filesystem::path path = directory / name;
    std::error_code failure;
    std::filesystem::create_directories(path.parent_path(), failure);
    if (failure) {
      return {StatusCode::IO_ERROR,
              "cannot create " + path.parent_path().string() + ": " + failure.message()};
    }
    KVHOST_TRY(write_private_file(path, content));
    if (!name.ends_with(".crt") && !name.ends_with("node.toml")) continue;
    permissions(path,
                perms::owner_read | perms::owner_write | perms::group_read | perms::others_read,
                failure);
  }
  return {};
}

std::string shell_word(const std::string& text) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("/._-+:,").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (std::ranges::all_of(text, is_plain)) return text;
  std::string quoted = "'";
  for (const char c : text) quoted += c == '\'' ? "'\\''" : std::string(1, c);
  return quoted + "'";
}

void print_next_steps(Invocation& call, const std::filesystem::path& directory,
                      const std::vector<NewNode>& nodes, bool is_secure) {
  const auto path = [&](const std::string& name) { return shell_word(directory / name); };
  std::string text = "Wrote the files of " + count_text(nodes.size(), "node") + " to " +
                     directory.string() + ".\n\n";
  const bool is_spread = call.has("hosts");
  text +=
      is_spread ? "Copy each node's directory to its machine, and start it there:\n" : "Start:\n";
  std::string endpoints;
  boost::json::array list;
  for (const NewNode& node : nodes) {
    text += "  kvhost --config " + path(node.id + "/node.toml") +
            (is_spread ? "    # on " + node.host + "\n" : " &\n");
    endpoints += (endpoints.empty() ? "" : ",") + node.address(Port::kTcp);
    list.push_back(boost::json::object{{"id", node.id},
                                       {"config", (directory / node.id / "node.toml").string()},
                                       {"http", node.address(Port::kHttp)},
                                       {"tcp", node.address(Port::kTcp)},
                                       {"resp", node.address(Port::kResp)}});
  }
  text += "\nConnect:\n  export KVCTL_ENDPOINT=" + shell_word(endpoints) + "\n";
  boost::json::object members{{"nodes", std::move(list)}};
  if (is_secure) {
    text += "  export KVCTL_CACERT=" + path("ca.crt") + "\n  export KVCTL_TOKEN=$(cat " +
            path("root.token") + ")\n";
    members["cacert"] = (directory / "ca.crt").string();
    members["token_file"] = (directory / "root.token").string();
  }
  text += "  kvctl put greeting hello";
  if (is_secure) {
    text +=
        "\n  curl --cacert \"$KVCTL_CACERT\" -H \"Authorization: Bearer $KVCTL_TOKEN\" https://" +
        nodes[0].address(Port::kHttp) +
        "/greeting\n  REDISCLI_AUTH=$KVCTL_TOKEN redis-cli --tls --cacert \"$KVCTL_CACERT\" -h " +
        nodes[0].host + " -p " + std::to_string(nodes[0].ports[static_cast<int>(Port::kResp)]) +
        " get greeting\n\nKeep root.token and the .key files beside it secret. The nodes do not "
        "need them.";
  }
  call.print(text, members);
}

}  // namespace

Status run_init(Invocation& call) {
  KVHOST_TRY_ASSIGN(const std::vector<NewNode> nodes, plan_new_nodes(call));
  if (call.arguments[0].empty())
    return call.usage("DIR: expected a directory, found an empty string");
  const std::filesystem::path directory =
      std::filesystem::absolute(call.arguments[0]).lexically_normal();
  std::error_code failure;
  if (exists(directory, failure) &&
      !(is_directory(directory, failure) && std::filesystem::is_empty(directory, failure))) {
    return {StatusCode::CONFLICT,
            call.arguments[0] + " exists and is not an empty directory; " + "nothing was written"};
  }
  const bool is_secure = !call.has("no-security");
  const std::string cluster_id = "kvhost-" + users::sha256(users::new_token()).substr(0, 8);
  NewFiles files;
  for (const NewNode& node : nodes) {
    files[node.id + "/node.toml"] = node_file(node, nodes, cluster_id, is_secure);
  }
  if (is_secure) KVHOST_TRY(add_credentials(files, nodes, cluster_id));
  KVHOST_TRY(write_new_files(directory, files));
  print_next_steps(call, directory, nodes, is_secure);
  return {};
}

}  // namespace kvhost::kvctl
