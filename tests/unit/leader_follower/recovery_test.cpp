// Recovery from corruption, forced promotions, late checkpoints and missed membership changes.
#include <catch2/catch.hpp>
#include <string>

#include "unit/leader_follower/story_cluster.hpp"

using namespace kvhost::leader_follower;
using namespace kvhost::leader_follower::testing;
using kvhost::StatusCode;

TEST_CASE("recovery: a leader that cannot apply an entry hands over and is rebuilt") {
  Cluster cluster;
  cluster.simulation.corrupt(cluster.node(0));
  cluster.put(0, "k0", "v");
  REQUIRE(
      cluster.simulation.run_until([&] { return !cluster.node(0).disk.is_corrupt; }, 10 * kSecond));
  CHECK(cluster.get(0, "k0").value == "v");
  CHECK(cluster.simulation.problem().empty());
}

TEST_CASE("recovery: a forced promotion applies its log and then advances the versions") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.run_for(kSecond);
  cluster.simulation.wipe(cluster.node(0));
  cluster.simulation.wipe(cluster.node(2));
  SimNode& survivor = cluster.node(1);
  const uint64_t last = survivor.replica->log().last_index();
  cluster.simulation.promote(survivor, true);
  SECTION("without a crash") {}
  SECTION("with a crash before the versions have moved") {
    REQUIRE(cluster.simulation.run_until(
        [&] { return !cluster.simulation.command_answers().empty(); }, kSecond));
    REQUIRE(survivor.data.advanced_at == 0);
    cluster.simulation.crash(survivor);
    cluster.simulation.start(survivor);
  }
  cluster.simulation.start(cluster.node(2));
  REQUIRE(cluster.simulation.run_until([&] { return cluster.node(2).installing.has_value(); },
                                       10 * kSecond));
  CHECK(survivor.data.advanced_at == last);
}

TEST_CASE("recovery: an install keeps the entries above its checkpoint") {
  Cluster cluster;
  Replica& follower = *cluster.node(1).replica;
  const Epoch epoch = follower.epoch();
  const uint64_t first = follower.log().last_index() + 1;
  Append append{epoch, follower.log().last(), 0, 0, {}};
  for (uint64_t index = first; index < first + 3; ++index) {
    append.entries.push_back(Entry::order(index, epoch, EntryKind::kBatch, 0, draft_payload("")));
  }
  Actions out;
  follower.receive(epoch.node, append, kSecond, out);
  const CheckpointOffer offer{
      epoch, 1, follower.state().incarnation, {epoch, first}, 0, follower.members(), ""};
  REQUIRE(follower.accepts_checkpoint(offer));
  follower.begin_install(offer, out);
  follower.finish_install(kSecond, out);
  CHECK(follower.log().base().index == first);
  CHECK(follower.log().last_index() == first + 2);
}

TEST_CASE("recovery: the log that a checkpoint's receiver needs outlasts retain_log_max") {
  Cluster cluster({}, [](ReplicaSettings& settings) { settings.retain_max_bytes = 1; });
  Replica& leader = *cluster.node(0).replica;
  cluster.simulation.crash(cluster.node(2));
  const uint64_t index = leader.applied_index();
  leader.retain_for_checkpoint(cluster.node(2).key, index);
  for (int i = 0; i < 100; ++i) REQUIRE(cluster.put(0, "k", std::string(9000, 'x')).status.is_ok());
  cluster.simulation.run_for(3 * kSecond);
  CHECK(leader.log().base().index <= index);
  leader.checkpoint_ended(cluster.node(2).key, {}, cluster.simulation.now());
  cluster.simulation.run_for(3 * kSecond);
  CHECK(leader.log().base().index <= index);
  cluster.simulation.run_for(30 * kSecond);
  CHECK(leader.log().base().index > index);
}

TEST_CASE("recovery: a join times out only while the new node is not connected") {
  Cluster cluster;
  Simulation& simulation = cluster.simulation;
  simulation.add_node("node4");
  simulation.start(cluster.node(3));
  simulation.delay_checkpoint(100 * kSecond);
  const auto& answers = simulation.command_answers();
  const std::size_t before = answers.size();
  simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.add_member({0, 1}, {"node4", "10.0.0.4:1"}, simulation.now(), out);
  });
  const bool is_lost = GENERATE(false, true);
  simulation.run_for(5 * kSecond);
  if (is_lost) simulation.crash(cluster.node(3));
  REQUIRE(simulation.run_until([&] { return answers.size() > before; }, 120 * kSecond));
  CHECK(answers.back().status.code() == (is_lost ? StatusCode::DEADLINE_EXCEEDED : StatusCode::OK));
}

TEST_CASE("recovery: a node that was down admits an unknown member and learns of its removal") {
  Cluster cluster;
  cluster.simulation.crash(cluster.node(2));
  cluster.simulation.add_node("node4");
  cluster.simulation.start(cluster.node(3));
  const auto add = [&](Replica& replica, Actions& out) {
    replica.add_member({0, 1}, {"node4", "10.0.0.4:1"}, cluster.simulation.now(), out);
  };
  REQUIRE(cluster.command(add).is_ok());
  SECTION("the new member leads") {
    REQUIRE(cluster.promote(3));
    REQUIRE(cluster.put(3, "k", "v").status.is_ok());
    cluster.simulation.start(cluster.node(2));
    CHECK(cluster.get(2, "k").value == "v");
  }
  SECTION("the node was removed") {
    const auto remove = [&](Replica& replica, Actions& out) {
      replica.remove_member({0, 2}, cluster.node(2).key, cluster.simulation.now(), out);
    };
    REQUIRE(cluster.command(remove).is_ok());
    cluster.simulation.start(cluster.node(2));
    cluster.simulation.run_for(kSecond);
    CHECK_FALSE(cluster.node(2).replica->is_member());
  }
}

TEST_CASE("recovery: a reply from an earlier epoch does not complete a read round") {
  Cluster cluster;
  Replica& leader = *cluster.node(0).replica;
  const Nanos now = cluster.simulation.now();
  Actions out;
  leader.read({0, 1}, KVH_READ_LINEARIZABLE, now + kSecond, now, out);
  leader.settle(now, out);
  const uint64_t round = std::get<PositionAsk>(out.sends.back().message).round;
  leader.receive(cluster.node(1).key, PositionReply{round, {}, {}}, now, out);
  leader.settle(now, out);
  CHECK(out.answers.empty());
  leader.receive(cluster.node(1).key, PositionReply{round, leader.epoch(), {}}, now, out);
  leader.settle(now, out);
  CHECK(out.answers.size() == 1);
}

TEST_CASE("recovery: the state has format version 2 only while it needs it") {
  const auto number = [](char value) { return value + std::string(7, '\0'); };
  const std::string common = std::string(80, '\0') + "\x0c" + std::string(20, '\0');
  const std::string fixture =
      "\x02" + common + number(1) + number(2) + number(3) + number(4) + number(5);
  const auto state = HardState::decode(fixture);
  REQUIRE(state.status().to_string() == "ok");
  CHECK(state->removed_at == LogPosition{{1, 2}, 3});
  CHECK(state->forced_at == 4);
  CHECK(state->stalled_at == 5);
  CHECK(state->encode() == fixture);
  CHECK(HardState().encode() == "\x01" + common);
}

TEST_CASE("recovery: a seed forms the cluster although another node is the first leader") {
  Cluster cluster(
      {}, [](ReplicaSettings& settings) { settings.is_seed = settings.node_id == "node3"; });
  CHECK(cluster.simulation.serving() == &cluster.node(2));
  CHECK(cluster.put(0, "k", "v").status.is_ok());
}
