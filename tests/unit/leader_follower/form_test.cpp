// The command `form`, repeated on all nodes while some of them crash.
#include <catch2/catch.hpp>
#include <random>

#include "unit/leader_follower/story_cluster.hpp"

namespace kvhost::leader_follower::testing {

TEST_CASE("form: concurrent commands and crashes leave one cluster with the only node's data") {
  const uint64_t seed = GENERATE(range(1U, 41U));
  CAPTURE(seed);
  std::mt19937_64 random(seed);
  Simulation simulation({.seed = seed});
  auto& nodes = simulation.nodes();
  SimNode& holder = nodes[seed % 3];
  holder.disk.flushed.values["only"] = "copy";
  simulation.set_settings([&](ReplicaSettings& settings) {
    settings.is_first_leader = false;
    settings.data_version = settings.node_id == holder.id ? 1 : 0;
  });
  simulation.start_all();
  for (int step = 0; step < 200; ++step) {
    SimNode& node = nodes[random() % 3];
    simulation.feed(node, [&](Replica& replica, Actions& out) {
      const NodeKey founder = replica.form(simulation.now(), out).value_or(NodeKey{0});
      CHECK((founder == 0 || founder == holder.key));
    });
    if (step < 100 && random() % 6 == 0) {
      simulation.crash(node);
      simulation.start(node);
    }
    simulation.run_for(random() % (20 * kMillisecond));
  }
  for (const SimNode& node : nodes) {
    CHECK(simulation.run_until([&] { return node.data.digest() == "only=copy;"; }, 10 * kSecond));
    CHECK(node.replica->state().incarnation == holder.replica->state().incarnation);
  }
  CHECK(simulation.problem().empty());
}

}  // namespace kvhost::leader_follower::testing
