#include "init/init_kubernetes.hpp"

#include <algorithm>
#include <sstream>

#include "init/init_encryption.hpp"
#include "kvhost/base64.hpp"
#include "plugin/plugin_template.hpp"
#include "private_file.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int kPods = 3;

bool is_dns_label(const std::string& name) {
  return !name.empty() && name.size() <= 63 && !name.starts_with('-') && !name.ends_with('-') &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
}

std::vector<std::string> server_names(const NewNode& pod, const std::string& space) {
  std::vector<std::string> names = {"localhost", "127.0.0.1", "::1"};
  for (std::string name : {std::string("kvhost"), pod.host}) {
    names.push_back(name);
    for (const char* const suffix : {space.c_str(), "svc", "cluster.local"}) {
      names.push_back(name.append(".").append(suffix));
    }
  }
  return names;
}

NewNode pod_at(int ordinal) {
  const std::string id = "kvhost-" + std::to_string(ordinal);
  return {id, "", id + ".kvhost-peers", {}};
}

std::string secret_head(const std::string& space) {
  return "apiVersion: v1\nkind: Secret\nmetadata:\n  name: kvhost\n  namespace: \"" + space +
         "\"\ndata:\n";
}

std::string secret_entry(const std::string& name, const std::string& content) {
  return "  " + name + ": " + encode_base64(content) + "\n";
}

Result<std::string> pod_entries(const NewNode& pod, const std::string& space,
                                const tls::KeyPair& ca, const tls::KeyPair& peer_ca, int days) {
  KVHOST_TRY_ASSIGN(const auto server,
                    tls::issue_certificate(ca, "server:" + pod.id, server_names(pod, space), days));
  KVHOST_TRY_ASSIGN(
      const auto peer,
      tls::issue_certificate(peer_ca, pod.id, {pod.id, pod.host + "." + space + ".svc"}, days));
  return secret_entry(pod.id + "-server.crt", server.certificate) +
         secret_entry(pod.id + "-server.key", server.key) +
         secret_entry(pod.id + "-peer.crt", peer.certificate) +
         secret_entry(pod.id + "-peer.key", peer.key);
}

// The directory's own manifests, if it has them. The shipped ones would turn encryption off.
std::string manifests_word(const std::filesystem::path& directory) {
  std::error_code failure;
  const std::filesystem::path own = directory / kPodManifests;
  return exists(own, failure) ? shell_word(own) : kPodManifests;
}

}  // namespace

Result<Layout> plan_pods(Invocation& call) {
  for (const char* const other : {"nodes", "shards", "add-shard", "shard", "hosts", "base-port",
                                  "no-security", "package", "await-form"}) {
    if (call.has(other)) {
      return call.usage(std::string("--kubernetes cannot be combined with --") + other);
    }
  }
  if (const std::string space = *call.option("kubernetes"); !is_dns_label(space)) {
    return call.usage("--kubernetes: expected a namespace such as default, found \"" + space +
                      "\"");
  }
  Layout layout;
  layout.cluster_id = "kvhost";
  for (int i = 0; i < kPods; ++i) layout.nodes.push_back(pod_at(i));
  return layout;
}

Result<std::string> pod_secret(const Layout& layout, const std::string& space,
                               const tls::KeyPair& ca, const tls::KeyPair& peer_ca,
                               const std::string& users, const std::string& keys, int days) {
  std::string text = secret_head(space) + secret_entry("ca.crt", ca.certificate) +
                     secret_entry("peer-ca.crt", peer_ca.certificate) +
                     secret_entry("users.toml", users);
  if (!keys.empty()) text += secret_entry(kKeyFile, keys);
  for (const NewNode& pod : layout.nodes) {
    KVHOST_TRY_ASSIGN(const std::string entries, pod_entries(pod, space, ca, peer_ca, days));
    text += entries;
  }
  return text;
}

std::string pod_manifests(const std::string& section) {
  std::string text(
      std::ranges::find(kubernetes_template(), kPodManifests, &TemplateFile::path)->text);
  std::string indented = "\n";
  std::istringstream lines(section);
  for (std::string line; std::getline(lines, line);) indented += "    " + line + "\n";
  // node.toml is the last entry of its ConfigMap.
  return text.insert(text.find("\n---\n", text.find("  node.toml: |")) + 1, indented);
}

Status add_pod(Invocation& call, const std::filesystem::path& directory, const std::string& space,
               const tls::KeyPair& ca, const tls::KeyPair& peer_ca, int days) {
  const std::string path = directory / "secret.yaml";
  KVHOST_TRY_ASSIGN(std::string text, read_init_file(path));
  std::erase(text, '\r');
  const std::size_t authority = text.find("\n  ca.crt: " + encode_base64(ca.certificate));
  if (authority == std::string::npos ||
      text.find("namespace: \"" + space + '"') == std::string::npos) {
    return {StatusCode::CONFLICT,
            path + " lacks this directory's ca.crt or the namespace \"" + space +
                "\", so nothing was written. Pass the namespace and the files of the first "
                "`kvctl init`"};
  }
  if (call.has("encrypt") &&
      text.find("\n  " + std::string(kKeyFile) + ": ") == std::string::npos) {
    return {StatusCode::CONFLICT,
            path + " has no entry \"" + kKeyFile +
                "\", so nothing was written. A new pod needs the cluster's existing keys, so copy "
                "that entry from the cluster's Secret"};
  }
  int ordinal = kPods;
  while (text.find(" " + pod_at(ordinal).id + "-peer.key:") != std::string::npos) ++ordinal;
  const NewNode pod = pod_at(ordinal);
  KVHOST_TRY_ASSIGN(const std::string entries, pod_entries(pod, space, ca, peer_ca, days));
  KVHOST_TRY(write_private_file(path, text.insert(authority + 1, entries)));
  const std::string address = pod.host + "." + space + ".svc:10001";
  call.print("Added the certificates of " + pod.id + " to " + path +
                 ".\n\nIn kvhost.yaml, set "
                 "bootstrap=existing, set replicas to " +
                 std::to_string(ordinal + 1) + ", and add " + pod.id +
                 " to the peers. Then start the pod:\n  kubectl "
                 "--namespace " +
                 space + " apply -f " + shell_word(path) + " -f " + manifests_word(directory) +
                 "\n\nWhen it runs, add it:\n  kvctl cluster add " + pod.id + " --address " +
                 address,
             {{"secret", path}, {"id", pod.id}, {"address", address}});
  return {};
}

void print_pod_steps(Invocation& call, const std::filesystem::path& directory,
                     const std::string& space, const std::string& advice) {
  const auto path = [&](const char* name) { return shell_word(directory / name); };
  const std::string kubectl = "  kubectl --namespace " + space;
  const std::string manifests = manifests_word(directory);
  const std::string origin = manifests == kPodManifests
                                 ? "is in deploy/kubernetes or /usr/share/kvhost/kubernetes"
                                 : "has the section [encryption]";
  call.print("Wrote the Secret of 3 pods to " + directory.string() + "." + advice +
                 "\n\nSet the image in " + manifests + ", which " + origin + ". Then start:\n" +
                 kubectl + " apply -f " + path("secret.yaml") + " -f " + manifests +
                 "\n\nConnect:\n" + kubectl +
                 " port-forward service/kvhost 9090 &\n  kvctl --cacert " + path("ca.crt") +
                 " --token-file " + path("root.token") +
                 " put greeting hello\n\nKeep secret.yaml, root.token and the .key files secret.",
             {{"secret", (directory / "secret.yaml").string()},
              {"cacert", (directory / "ca.crt").string()},
              {"token_file", (directory / "root.token").string()}});
}

}  // namespace kvhost::kvctl
