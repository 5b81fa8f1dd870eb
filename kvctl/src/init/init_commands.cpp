// init: writes the configuration, certificates and root token for one node, a raft cluster or a
// sharded cluster.
#include <algorithm>
#include <filesystem>
#include <map>

#include "init/commands.hpp"
#include "init/init_encryption.hpp"
#include "init/init_joiner.hpp"
#include "init/init_kubernetes.hpp"
#include "init/init_layout.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/tls/authority.hpp"
#include "private_file.hpp"
#include "secrets.hpp"
#include "text.hpp"
#include "users_file.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int kAuthorityDays = 3650;

// The content of each file, by its path below the directory.
using NewFiles = std::map<std::string, std::string>;

std::string replication_section(const NewNode& node, const Layout& layout,
                                const std::string& cluster_id) {
  const bool is_secure = layout.is_secure;
  std::string text = "\n[replication]\nplugin = \"raft\"\n[replication.options]\ncluster_id = \"" +
                     cluster_id + "\"\nlisten = \"" + node.listen(Port::kPeer) +
                     "\"\naddress = \"" + node.address(Port::kPeer) + "\"\nadvertise = \"" +
                     (is_secure ? "https://" : "http://") + node.address(Port::kHttp) + "\"" +
                     peers_option(node, layout.group_of(node));
  text += node.is_joiner || layout.awaits_form
              ? "\nbootstrap = \"existing\"\n"
              : "\n# Once the cluster has formed, enable the next line and send the node SIGHUP.\n"
                "# bootstrap = \"existing\"\n";
  if (is_secure)
    text += "tls_ca = \"peer-ca.crt\"\ntls_cert = \"peer.crt\"\ntls_key = \"peer.key\"\n";
  return text;
}

constexpr const char* kSecuritySections = R"(
[security.tls]
cert = "server.crt"
key = "server.key"
client_ca = "ca.crt"

[[security.authenticator]]
plugin = "static"
options = { file = "users.toml" }

# A role for the users file. Give every node the same roles:
# [[security.role]]
# name = "orders"
# grants = [{ prefix = "orders/", access = "write" }]
# rights = ["script"]  # the locks of Redis libraries need Lua scripts
)";

constexpr const char* kShardRole = R"(
[[security.role]]
name = "shard"
rights = ["shard"]
)";

std::string sharding_section(const NewNode& node, const Layout& layout) {
  const NewNode& first = layout.nodes.front();
  std::vector<std::string> items;
  for (const NewNode& other : layout.nodes) {
    if (node.shard != first.shard) {
      if (other.shard == first.shard) items.push_back(other.address(Port::kTcp));
    } else if (other.shard != first.shard && std::ranges::count(items, other.shard) == 0) {
      items.push_back(other.shard);
    }
  }
  std::string text = "\n[[service]]\nplugin = \"sharding\"\n[service.options]\ncluster = \"" +
                     layout.cluster_id + "\"\nshard = \"" + node.shard + "\"\n" +
                     (node.shard == first.shard ? "initial_shards = [" : "first_shard = [");
  for (const std::string& item : items)
    text.append(&item == items.data() ? "\"" : ", \"").append(item) += '"';
  text += "]\n";
  return layout.is_secure ? text + "tls_ca = \"ca.crt\"\ntoken = { file = \"shard.token\" }\n"
                          : text;
}

std::string node_file(const NewNode& node, const Layout& layout) {
  std::string text = "[node]\nid = \"" + node.id + "\"\n";
  text += layout.is_packaged
              ? "data_dir = \"/var/lib/kvhost/data\"\nbackup_dir = \"/var/lib/kvhost/backups\"\n"
              : "data_dir = \"data\"\n";
  text += "\n[history]\nretention = \"1h\"\n";
  for (const auto& [plugin, port] :
       {std::pair("http", Port::kHttp), {"tcp", Port::kTcp}, {"resp", Port::kResp}}) {
    text += std::string("\n[[transport]]\nplugin = \"") + plugin + "\"\noptions = { listen = \"" +
            node.listen(port) + "\" }\n";
  }
  text += "\n[metrics]\noptions = { listen = \"" + node.address(Port::kMetrics, node.local_host()) +
          "\" }\n";
  if (layout.is_replicated()) {
    const std::string group_id = layout.cluster_id + (layout.is_sharded() ? "-" + node.shard : "");
    text += replication_section(node, layout, group_id);
  }
  if (layout.is_sharded()) text += sharding_section(node, layout);
  if (!layout.is_secure) return text;
  text += "\n[security]\nstored_users = true  # see `kvctl help user add`\n";
  text += std::string("\n[security.audit]\nfile = \"") +
          (layout.is_packaged ? "/var/log/kvhost/" : "") + "audit.jsonl\"\n";
  return text + kSecuritySections + (layout.is_sharded() ? kShardRole : "");
}

void add_key_pair(NewFiles& files, const std::string& stem, const tls::KeyPair& pair) {
  files[stem + ".crt"] = pair.certificate;
  files[stem + ".key"] = pair.key;
}

// What the nodes of a cluster share.
struct SharedCredentials {
  tls::KeyPair ca;
  tls::KeyPair peer_ca;
  std::string users;
  std::string shard_token;
};

Result<SharedCredentials> create_credentials(NewFiles& files, const Layout& layout) {
  const std::string& name = layout.cluster_id;
  const std::string token = users::new_token();
  files["root.token"] = token + "\n";
  SharedCredentials shared;
  KVHOST_TRY_ASSIGN(shared.ca, tls::create_authority(name + " clients", kAuthorityDays));
  KVHOST_TRY_ASSIGN(shared.peer_ca, tls::create_authority(name + " peers", kAuthorityDays));
  add_key_pair(files, "ca", shared.ca);
  if (layout.is_replicated()) add_key_pair(files, "peer-ca", shared.peer_ca);
  shared.users = std::string(users::kEmptyFile) + "\n" +
                 users::user_text({"root", {"root"}, users::sha256(token)});
  if (layout.is_sharded()) {
    const std::string shard_token = users::new_token();
    shared.users += "\n" + users::user_text({"shard", {"shard"}, users::sha256(shard_token)});
    shared.shard_token = shard_token + "\n";
  }
  return shared;
}

Result<SharedCredentials> read_authorities(const std::filesystem::path& directory) {
  SharedCredentials shared;
  for (const auto& [name, content] : {std::pair("ca.crt", &shared.ca.certificate),
                                      {"ca.key", &shared.ca.key},
                                      {"peer-ca.crt", &shared.peer_ca.certificate},
                                      {"peer-ca.key", &shared.peer_ca.key}}) {
    KVHOST_TRY_ASSIGN(*content, read_init_file(directory / name));
  }
  return shared;
}

Result<SharedCredentials> read_credentials(const std::filesystem::path& directory,
                                           const NewNode& model) {
  KVHOST_TRY_ASSIGN(SharedCredentials shared, read_authorities(directory));
  KVHOST_TRY_ASSIGN(shared.users, read_init_file(directory / model.id / "users.toml"));
  if (!model.shard.empty()) {
    KVHOST_TRY_ASSIGN(shared.shard_token, read_init_file(directory / model.id / "shard.token"));
  }
  return shared;
}

Status add_credentials(NewFiles& files, const Layout& layout, const SharedCredentials& shared) {
  const tls::KeyPair& ca = shared.ca;
  const tls::KeyPair& peers = shared.peer_ca;
  for (const NewNode& node : layout.new_nodes()) {
    files[node.id + "/users.toml"] = shared.users;
    if (layout.is_sharded()) files[node.id + "/shard.token"] = shared.shard_token;
    files[node.id + "/ca.crt"] = ca.certificate;
    // The same authority signs client certificates. A colon keeps this name from being a user's.
    KVHOST_TRY_ASSIGN(
        const auto server,
        tls::issue_certificate(ca, "server:" + node.id,
                               {node.host, "localhost", "127.0.0.1", "::1"}, kCertificateDays));
    add_key_pair(files, node.id + "/server", server);
    if (!layout.is_replicated()) break;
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

// One command for each new group that waits for it.
std::string form_commands(const Layout& layout) {
  if (!layout.awaits_form) return {};
  if (!layout.is_sharded()) return "  kvctl cluster form\n";
  std::string text;
  for (const NewNode& node : layout.new_nodes()) {
    if (layout.group_of(node).front().id != node.id) continue;
    text += "  kvctl --endpoint " + shell_word(node.address(Port::kTcp)) + " cluster form\n";
  }
  return text;
}

void print_next_steps(Invocation& call, const std::filesystem::path& directory,
                      const Layout& layout, const std::string& advice) {
  const std::vector<NewNode> nodes = layout.new_nodes();
  const bool is_secure = layout.is_secure;
  const auto path = [&](const std::string& name) { return shell_word(directory / name); };
  std::string text = "Wrote the files of " + count_text(nodes.size(), "node") + " to " +
                     directory.string() + "." + advice + "\n\n";
  const bool is_spread = call.has("hosts");
  text += !is_spread ? "Start:\n"
          : layout.is_packaged
              ? "Copy each node's directory to its machine, and install it there:\n"
              : "Copy each node's directory to its machine, and start it there:\n";
  std::string endpoints;
  boost::json::array list;
  for (const NewNode& node : nodes) {
    const std::string place = is_spread ? "    # on " + node.host + "\n" : "";
    if (layout.is_packaged) {
      text += "  sudo install -g kvhost -m 640 " + path(node.id) + "/* /etc/kvhost/" +
              (is_spread ? place : "\n");
    } else {
      text += "  kvhost --config " + path(node.id + "/node.toml") + (is_spread ? place : " &\n");
    }
    endpoints += (endpoints.empty() ? "" : ",") + node.address(Port::kTcp);
    list.push_back(boost::json::object{{"id", node.id},
                                       {"config", (directory / node.id / "node.toml").string()},
                                       {"http", node.address(Port::kHttp)},
                                       {"tcp", node.address(Port::kTcp)},
                                       {"resp", node.address(Port::kResp)}});
    if (layout.is_sharded()) list.back().as_object()["shard"] = node.shard;
  }
  if (layout.is_packaged) {
    text += std::string("  sudo systemctl enable --now kvhost") +
            (!is_spread          ? "\n"
             : nodes.size() == 1 ? "    # on " + nodes[0].host + "\n"
                                 : "    # on each machine\n");
  }
  if (nodes[0].is_joiner) {
    return call.print(text + joining_steps(nodes[0]), {{"nodes", std::move(list)}});
  }
  if (layout.is_replicated() && !layout.awaits_form) {
    text +=
        "\nWhen the nodes are ready, enable the line `bootstrap = \"existing\"` in each "
        "node.toml,\nand send each node SIGHUP. `kvctl doctor` warns until then.\n";
  }
  if (layout.existing != 0) {
    if (is_secure)
      text += "\nFirst copy the roles that you have defined into the new node.toml files.\n";
    text += "\nThen add the shard, and give it slots:\n" + form_commands(layout) +
            "  kvctl shard add " + shell_word(nodes[0].address(Port::kTcp)) +
            "\n  kvctl shard rebalance";
    return call.print(text, {{"nodes", std::move(list)}});
  }
  text += "\nConnect:\n  export KVCTL_ENDPOINT=" + shell_word(endpoints) + "\n";
  boost::json::object members{{"nodes", std::move(list)}};
  if (is_secure) {
    text += "  export KVCTL_CACERT=" + path("ca.crt") + "\n  export KVCTL_TOKEN=$(cat " +
            path("root.token") + ")\n";
    members["cacert"] = (directory / "ca.crt").string();
    members["token_file"] = (directory / "root.token").string();
  }
  text += form_commands(layout);
  if (layout.is_sharded()) text += "  kvctl shard status\n";
  text += "  kvctl put greeting hello";
  if (is_secure) {
    text +=
        std::string(layout.is_sharded() ? "\n  curl --location-trusted" : "\n  curl") +
        " --cacert \"$KVCTL_CACERT\" -H \"Authorization: Bearer $KVCTL_TOKEN\" " +
        shell_word("https://" + nodes[0].address(Port::kHttp) + "/greeting") +
        "\n  REDISCLI_AUTH=$KVCTL_TOKEN redis-cli --tls --cacert \"$KVCTL_CACERT\" -h " +
        nodes[0].host + " -p " + std::to_string(nodes[0].ports[static_cast<int>(Port::kResp)]) +
        (layout.is_sharded() ? " -c" : "") +
        " get greeting\n\nKeep root.token and the .key files beside it secret. The nodes do not "
        "need them.";
  }
  call.print(text, members);
}

Status check_is_new(const Invocation& call, const std::filesystem::path& directory) {
  std::error_code failure;
  if (!exists(directory, failure) ||
      (is_directory(directory, failure) && std::filesystem::is_empty(directory, failure))) {
    return {};
  }
  return {StatusCode::CONFLICT,
          call.arguments[0] + " exists and is not an empty directory; nothing was written"};
}

// The existing node whose settings and users new nodes get: the first whose files are still there.
const NewNode& model_node(const std::filesystem::path& directory, const Layout& layout) {
  const NewNode& last = layout.nodes.back();
  const auto model = std::ranges::find_if(layout.nodes, [&](const NewNode& node) {
    std::error_code failure;
    return (!last.is_joiner || node.shard == last.shard) &&
           exists(directory / node.id / "node.toml", failure);
  });
  return model == layout.nodes.end() ? layout.nodes.front() : *model;
}

Result<std::string> joiner_file(Invocation& call, const std::filesystem::path& directory,
                                const Layout& layout) {
  const NewNode& joiner = layout.nodes.back();
  const NewNode& model = model_node(directory, layout);
  KVHOST_TRY_ASSIGN(const std::string text, read_init_file(directory / model.id / "node.toml"));
  if (auto adapted = adapt_node_file(text, model, joiner, layout.group_of(joiner))) {
    for (const std::string& line : unadapted_listeners(*adapted, model, joiner)) {
      call.streams.err << "warning: " << joiner.id << "/node.toml has this line of " << model.id
                       << ", so change its address: " << printable(line) << '\n';
    }
    return *adapted;
  }
  call.streams.err << "warning: the id or the addresses in " << model.id
                   << "/node.toml were edited, so copy your roles and other settings into "
                   << joiner.id << "/node.toml yourself\n";
  return node_file(joiner, layout);
}

Status init_kubernetes(Invocation& call, const std::filesystem::path& directory) {
  KVHOST_TRY_ASSIGN(const Layout layout, plan_pods(call));
  const std::string space = *call.option("kubernetes");
  if (call.has("add-node")) {
    KVHOST_TRY_ASSIGN(const SharedCredentials old, read_authorities(directory));
    return add_pod(call, directory, space, old.ca, old.peer_ca, kCertificateDays);
  }
  KVHOST_TRY(check_is_new(call, directory));
  NewFiles files;
  KVHOST_TRY_ASSIGN(const SharedCredentials shared, create_credentials(files, layout));
  NewEncryption encryption;
  if (call.has("encrypt")) {
    KVHOST_TRY_ASSIGN(encryption, NewEncryption::create(kPodKeyPath));
    files[kKeyFile] = encryption.keys;
    files[kPodManifests] = pod_manifests(encryption.section);
  }
  KVHOST_TRY_ASSIGN(files["secret.yaml"],
                    pod_secret(layout, space, shared.ca, shared.peer_ca, shared.users,
                               encryption.keys, kCertificateDays));
  KVHOST_TRY(write_new_files(directory, files));
  print_pod_steps(call, directory, space, encryption.advice);
  return {};
}

Result<NewEncryption> plan_encryption(const Invocation& call,
                                      const std::filesystem::path& directory,
                                      const Layout& layout) {
  if (layout.existing == 0) return call.has("encrypt") ? NewEncryption::create() : NewEncryption();
  return NewEncryption::inherit(directory / model_node(directory, layout).id, call.has("encrypt"));
}

Status run_init(Invocation& call) {
  if (call.arguments[0].empty())
    return call.usage("DIR: expected a directory, found an empty string");
  const std::filesystem::path directory =
      std::filesystem::absolute(call.arguments[0]).lexically_normal();
  if (call.has("kubernetes")) return init_kubernetes(call, directory);
  KVHOST_TRY_ASSIGN(Layout layout, Layout::plan(call, directory));
  layout.awaits_form = call.has("await-form") && layout.is_replicated();
  std::error_code failure;
  if (layout.existing == 0) KVHOST_TRY(check_is_new(call, directory));
  KVHOST_TRY_ASSIGN(const NewEncryption encryption, plan_encryption(call, directory, layout));
  NewFiles files;
  for (const NewNode& node : layout.new_nodes()) {
    if (exists(directory / node.id, failure)) {
      return {StatusCode::CONFLICT,
              (directory / node.id).string() + " exists; nothing was written"};
    }
    KVHOST_TRY_ASSIGN(const std::string config, node.is_joiner
                                                    ? joiner_file(call, directory, layout)
                                                    : node_file(node, layout));
    files[node.id + "/node.toml"] = encryption.add_to(config);
    if (!encryption.keys.empty()) files[node.id + "/" + kKeyFile] = encryption.keys;
  }
  if (layout.is_secure) {
    KVHOST_TRY_ASSIGN(const SharedCredentials shared,
                      layout.existing == 0
                          ? create_credentials(files, layout)
                          : read_credentials(directory, model_node(directory, layout)));
    KVHOST_TRY(add_credentials(files, layout, shared));
  }
  if (layout.is_replicated()) files[kLayoutFile] = layout.to_json();
  KVHOST_TRY(write_new_files(directory, files));
  print_next_steps(call, directory, layout, encryption.advice);
  return {};
}

}  // namespace

std::vector<CommandSpec> init_commands() {
  constexpr std::string_view kGroup = "security";
  return {
      {kGroup,
       "init",
       "DIR",
       "write the files for a secure node, raft cluster or sharded cluster",
       1,
       1,
       {{"nodes", "N",
         "the number of nodes, or of nodes in each shard (default: 1, or one for each host)"},
        {"shards", "M", "write a sharded cluster of M raft groups"},
        {"add-shard", "", "add the files of one more shard to a DIR that --shards wrote"},
        {"add-node", "", "add the files of one more member to a cluster's DIR"},
        {"shard", "SHARD", "with --add-node, the shard that gets the member"},
        {"hosts", "HOST[,…]", "the name or IP address of each node's machine (default: 127.0.0.1)"},
        {"base-port", "P",
         "use the ports from P: HTTP, TCP, Redis, metrics and replication, in this order. Each "
         "further node on the same host adds 10"},
        {"await-form", "",
         "make the nodes wait for `kvctl cluster form`, so that their files need no edit "
         "afterwards"},
        {"encrypt", "",
         "encrypt the data at rest with a new key. Nodes that are added later get the existing "
         "keys"},
        {"no-security", "", "write no certificates and users"},
        {"package", "", "use the directories of the Debian package's service for data and logs"},
        {"kubernetes", "NAMESPACE", "write the Secret for the Kubernetes manifests instead"}},
       &run_init,
       "Writes DIR/node1/node.toml and so on, with certificates and the token of the user root, "
       "and "
       "prints how to start the nodes and connect. DIR must be new or empty. Without --base-port, "
       "the first node on a host uses the default ports, and each further node adds 1."},
      {kGroup,
       "cert renew",
       "DIR",
       "renew the certificates in a directory that init wrote",
       1,
       1,
       {{"hosts", "HOST[,…]",
         "the nodes' new hosts, from node1 on. Each certificate gains its node's, and keeps the "
         "old one"}},
       &run_cert_renew,
       "Signs the server and peer certificates of all nodes, or of the Kubernetes Secret, for "
       "another 825 days, and prints how to roll them out. The keys, names and authorities stay."},
  };
}

}  // namespace kvhost::kvctl
