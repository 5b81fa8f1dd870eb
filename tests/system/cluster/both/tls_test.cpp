// Peers under TLS: who may take part, and what is said to whoever may not.
#include <catch2/catch.hpp>

#include "system/cluster/both/fixtures.hpp"

namespace kvhost::testing {

TEST_CASE("tls: nodes with certificates of one authority make a cluster") {
  TlsCluster tls;
  ProcessCluster& cluster = tls.cluster;
  cluster.put("node3", "k", std::string(1'000'000, 'x'));
  CHECK(cluster.get("node2", "k").size() == 1'000'000);
  // Only raft replaces its leader by itself.
  const std::string old = kIsRaft ? cluster.leader() : cluster.follower();
  cluster.kill(old);
  const std::string other = old == "node1" ? "node2" : "node1";
  cluster.put(other, "k", "after");
  cluster.start(old);
  CHECK(cluster.get(old, "k") == "after");
  CHECK(cluster.digests_agree());
  CHECK(cluster.log("node1").find("not encrypted") == std::string::npos);
}

TEST_CASE("tls: a certificate of another authority is refused, and both sides are told") {
  TlsCluster tls;
  const CertificateAuthority other;
  tls.issue_for_node3(other, "node3");
  CHECK(tls.cluster.logs(
      "node1", kIsRaft ? "certificate signed by unknown authority" : "certificate verify failed"));
  CHECK(tls.cluster.logs("node3", kIsRaft ? "bad certificate" : "unknown ca"));
  tls.check_without_node3();
}

TEST_CASE("tls: a certificate is good for the node that it names alone") {
  TlsCluster tls;
  tls.issue_for_node3(tls.authority, "node7");
  const std::string words =
      kIsRaft ? "expected peer \"node3\", but its certificate names node7"
              : "the peer claims to be \"node3\", but its certificate names CN=node7, DNS:node7";
  CHECK(tls.cluster.logs("node1", words));
  CHECK(tls.cluster.logs("node3", words));
  tls.check_without_node3();
}

}  // namespace kvhost::testing
