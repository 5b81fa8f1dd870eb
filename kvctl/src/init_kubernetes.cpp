#include "init_kubernetes.hpp"

#include "kvhost/base64.hpp"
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

}  // namespace

Result<Layout> plan_pods(Invocation& call) {
  for (const char* const other : {"nodes", "shards", "add-shard", "add-node", "shard", "hosts",
                                  "base-port", "no-security", "package"}) {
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
  for (int i = 0; i < kPods; ++i) {
    const std::string id = "kvhost-" + std::to_string(i);
    layout.nodes.push_back({id, "", id + ".kvhost-peers", {}});
  }
  return layout;
}

Result<std::string> pod_secret(const Layout& layout, const std::string& space,
                               const tls::KeyPair& ca, const tls::KeyPair& peer_ca,
                               const std::string& users, int days) {
  std::string text = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: kvhost\n  namespace: \"" +
                     space + "\"\ndata:\n";
  const auto add = [&](const std::string& name, const std::string& content) {
    text += "  " + name + ": " + encode_base64(content) + "\n";
  };
  add("ca.crt", ca.certificate);
  add("peer-ca.crt", peer_ca.certificate);
  add("users.toml", users);
  for (const NewNode& pod : layout.nodes) {
    KVHOST_TRY_ASSIGN(const auto server, tls::issue_certificate(ca, "server:" + pod.id,
                                                                server_names(pod, space), days));
    KVHOST_TRY_ASSIGN(
        const auto peer,
        tls::issue_certificate(peer_ca, pod.id, {pod.id, pod.host + "." + space + ".svc"}, days));
    add(pod.id + "-server.crt", server.certificate);
    add(pod.id + "-server.key", server.key);
    add(pod.id + "-peer.crt", peer.certificate);
    add(pod.id + "-peer.key", peer.key);
  }
  return text;
}

void print_pod_steps(Invocation& call, const std::filesystem::path& directory,
                     const std::string& space) {
  const auto path = [&](const char* name) { return shell_word(directory / name); };
  const std::string kubectl = "  kubectl --namespace " + space;
  call.print("Wrote the Secret of 3 pods to " + directory.string() + ".\n\n" +
                 "Set the image in kvhost.yaml, which is in deploy/kubernetes or "
                 "/usr/share/kvhost/kubernetes. Then start:\n" +
                 kubectl + " apply -f " + path("secret.yaml") + " -f kvhost.yaml\n\nConnect:\n" +
                 kubectl + " port-forward service/kvhost 9090 &\n  kvctl --cacert " +
                 path("ca.crt") + " --token-file " + path("root.token") +
                 " put greeting hello\n\nKeep secret.yaml, root.token and the .key files secret.",
             {{"secret", (directory / "secret.yaml").string()},
              {"cacert", (directory / "ca.crt").string()},
              {"token_file", (directory / "root.token").string()}});
}

}  // namespace kvhost::kvctl
