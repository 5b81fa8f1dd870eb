// `kvctl init --kubernetes`: the Secret for the manifests in deploy/kubernetes. The names of the
// pods, the services and the Secret's files must match those manifests.
//
// Threads:   one.
#pragma once

#include <filesystem>
#include <string>

#include "init/init_layout.hpp"
#include "kvhost/tls/authority.hpp"

namespace kvhost::kvctl {

// The manifests that --encrypt writes beside the Secret, and the key file as the pods see it.
inline constexpr const char* kPodManifests = "kvhost.yaml";
inline constexpr const char* kPodKeyPath = "/etc/kvhost-secret/keys";

// Checks the options, and returns one node for each pod.
Result<Layout> plan_pods(Invocation& call);

// Returns the Secret as YAML, with new certificates for each pod. `space` is the namespace.
// `keys` is the key file, and is empty without encryption.
Result<std::string> pod_secret(const Layout& layout, const std::string& space,
                               const tls::KeyPair& ca, const tls::KeyPair& peer_ca,
                               const std::string& users, const std::string& keys, int days);

// Returns the manifests with `section` at the end of their node.toml.
std::string pod_manifests(const std::string& section);

// Adds the certificates of the next pod to the directory's Secret, and prints the next steps.
Status add_pod(Invocation& call, const std::filesystem::path& directory, const std::string& space,
               const tls::KeyPair& ca, const tls::KeyPair& peer_ca, int days);

// `advice` is that of NewEncryption.
void print_pod_steps(Invocation& call, const std::filesystem::path& directory,
                     const std::string& space, const std::string& advice);

}  // namespace kvhost::kvctl
