#include "diagnosis/newest_data.hpp"

#include <catch2/catch.hpp>

namespace kvhost::support {
namespace {

NodeStatus without_leader(const std::string& id, uint64_t term, uint64_t index) {
  NodeStatus status;
  status.node.id = id;
  status.replication.applied_index = 1;
  ClusterView& view = status.replication.view.emplace();
  view.leader = "";
  view.last_term = term;
  view.last_index = index;
  view.peers.resize(4);
  return status;
}

std::string found_among(const std::vector<NodeStatus>& nodes) {
  return newest_data(nodes).value_or(Finding()).found;
}

TEST_CASE("newest data: a later term outranks a longer log") {
  std::vector nodes = {without_leader("a", 2, 48), without_leader("b", 3, 11)};
  CHECK(found_among(nodes) == "b has the newest data of the members that answer");
  nodes[1].replication.view->last_term.reset();
  CHECK(found_among(nodes).find("uncertain") != std::string::npos);
}

TEST_CASE("newest data: a corrupt survivor comes with the newest intact one") {
  std::vector nodes = {without_leader("a", 3, 9), without_leader("b", 3, 11)};
  nodes[1].disk.emplace().corrupt_table = "000007.sst";
  CHECK(found_among(nodes).starts_with("b has the newest data"));
  CHECK(found_among(nodes).ends_with("the newest intact member is a"));
}

TEST_CASE("newest data: a member that cannot open its data is named") {
  std::vector nodes = {without_leader("a", 3, 9), without_leader("b", 0, 0)};
  nodes[1].replication.applied_index = 0;
  nodes[1].disk.emplace().replacement = "its MANIFEST is corrupt";
  CHECK(found_among(nodes).ends_with("b cannot open its data, which may hold later writes"));
}

}  // namespace
}  // namespace kvhost::support
