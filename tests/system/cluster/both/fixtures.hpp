// The tests in this folder are compiled into the program of each strategy, which KVHOST_STRATEGY
// names.
#pragma once

#include <catch2/catch.hpp>

#include "support/certificates.hpp"
#include "support/process_cluster.hpp"

namespace kvhost::testing {

constexpr Strategy kStrategy = Strategy::KVHOST_STRATEGY;
constexpr bool kIsRaft = kStrategy == Strategy::kRaft;

// Three nodes that have formed a cluster with certificates of one authority.
struct TlsCluster {
  CertificateAuthority authority;
  ProcessCluster cluster{kStrategy, 3};
  TlsCluster() {
    for (const auto& name : cluster.names()) {
      authority.issue(cluster.directory_of(name), name, cluster.address(name));
      cluster.write_config(name, authority.options());
    }
    cluster.start_all();
  }
  void issue_for_node3(const CertificateAuthority& by, const std::string& name) {
    cluster.kill("node3");
    by.issue(cluster.directory_of("node3"), name, cluster.address("node3"));
    cluster.start("node3");
  }
  // node1 and node2 serve, node3 does not.
  void check_without_node3() {
    CHECK(cluster.takes_writes("node2"));
    auto client = cluster.connect("node3");
    REQUIRE(client);
    CHECK_FALSE(client->put("k", "v"));
  }
};

}  // namespace kvhost::testing
