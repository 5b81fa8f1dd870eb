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

// Checks the options, and returns one node for each pod.
Result<Layout> plan_pods(Invocation& call);

// Returns the Secret as YAML, with new certificates for each pod. `space` is the namespace.
Result<std::string> pod_secret(const Layout& layout, const std::string& space,
                               const tls::KeyPair& ca, const tls::KeyPair& peer_ca,
                               const std::string& users, int days);

// Adds the certificates of the next pod to the directory's Secret, and prints the next steps.
Status add_pod(Invocation& call, const std::filesystem::path& directory, const std::string& space,
               const tls::KeyPair& ca, const tls::KeyPair& peer_ca, int days);

void print_pod_steps(Invocation& call, const std::filesystem::path& directory,
                     const std::string& space);

}  // namespace kvhost::kvctl
