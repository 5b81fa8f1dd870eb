// Links under TLS: who may take part, and what is said to whoever may not.
#include <catch2/catch.hpp>

#include "system/cluster/both/fixtures.hpp"

using namespace kvhost::testing;

TEST_CASE("tls: a node without TLS and nodes with it tell each other") {
  TlsCluster tls;
  tls.cluster.kill("node3");
  tls.cluster.write_config("node3");
  tls.cluster.start("node3");
  CHECK(tls.cluster.logs("node1", "the peer does not use TLS"));
  CHECK(tls.cluster.logs("node3", "the peer uses TLS, but this node does not; set tls_ca"));
  tls.check_without_node3();
}

TEST_CASE("tls: files that are no certificates are named") {
  const CertificateAuthority authority;
  ProcessCluster cluster(Strategy::kLeaderFollower, 2);
  for (const auto& name : cluster.names()) {
    authority.issue(cluster.directory_of(name), name, cluster.address(name));
  }
  std::string missing;
  SECTION("the authority's") {
    missing = "tls_ca";
    cluster.write_config(
        "node1", "tls_ca = \"none.crt\"\ntls_cert = \"peer.crt\"\ntls_key = \"peer.key\"\n");
  }
  SECTION("the key of another certificate") {
    missing = "tls_key";
    cluster.write_config("node1", "tls_ca = \"" + authority.certificate() +
                                      "\"\ntls_cert = \"peer.crt\"\ntls_key = \"" +
                                      cluster.directory_of("node2") + "/peer.key\"\n");
  }
  SECTION("only one of the three") {
    missing = "tls_ca, tls_cert and tls_key";
    cluster.write_config("node1", "tls_cert = \"peer.crt\"\n");
  }
  const auto finished = cluster.run("node1");
  INFO(finished.err);
  CHECK(finished.exit_code == 78);
  CHECK(finished.err.find(missing) != std::string::npos);
}
