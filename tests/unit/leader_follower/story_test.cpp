// Single stories, each of a promise that other systems have broken.
#include <catch2/catch.hpp>
#include <memory>

#include "kvhost/abi/replication.h"
#include "unit/leader_follower/story_cluster.hpp"

using namespace kvhost::leader_follower;
using namespace kvhost::leader_follower::testing;
using Catch::Matchers::Contains;
using kvhost::Status;
using kvhost::StatusCode;

TEST_CASE("story: a partitioned leader refuses linearizable reads and never acknowledges") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "old").status.is_ok());
  cluster.cut_off(0, true);
  REQUIRE(cluster.promote(1));
  REQUIRE(cluster.put(1, "k", "new").status.is_ok());
  // It still believes that it leads.
  CHECK(cluster.node(0).replica->role() == Role::kLeader);
  CHECK_FALSE(cluster.get(0, "k").status.is_ok());
  CHECK_FALSE(cluster.put(0, "k", "lost").status.is_ok());
  cluster.cut_off(0, false);
  cluster.simulation.run_for(1 * kSecond);
  CHECK(cluster.node(0).replica->role() == Role::kFollower);
  CHECK(cluster.get(0, "k").value == "new");
  CHECK(cluster.simulation.problem() == "");
}

TEST_CASE("story: what a deposed leader had ordered is unknown, and its suffix goes") {
  Cluster cluster;
  cluster.cut_off(0, true);
  const auto outcome = std::make_shared<Status>();
  cluster.simulation.put(
      cluster.node(0), "k", "suffix",
      [outcome](const Status& status, const std::string&) { *outcome = status; });
  const uint64_t suffix = cluster.node(0).replica->log().last_index();
  REQUIRE(cluster.promote(1));
  cluster.cut_off(0, false);
  cluster.simulation.run_for(2 * kSecond);
  CHECK(outcome->code() == StatusCode::OUTCOME_UNKNOWN);
  CHECK(cluster.node(0).replica->log().epoch_at(suffix) ==
        cluster.node(1).replica->log().epoch_at(suffix));
  CHECK(cluster.get(0, "k").value.empty());
}

TEST_CASE("story: what is ordered in the turn that ends an office is unknown") {
  Cluster cluster;
  cluster.simulation.feed(cluster.node(0), [&](Replica& leader, Actions& out) {
    // A node settles once for all that came in: here a batch, and another node's promotion.
    const Nanos now = cluster.simulation.now();
    leader.propose({0, 77}, now + kSecond, {draft_payload("k=v")}, now, out);
    REQUIRE(out.accepted.size() == 1);
    const NodeKey rival = cluster.node(1).key;
    leader.receive(rival, GrantAsk{{leader.epoch().counter + 1, rival}, {}}, now, out);
    CHECK(leader.role() == Role::kFollower);
    CHECK(out.accepted.empty());
    REQUIRE(out.answers.size() == 1);
    CHECK(out.answers[0].origin == Origin{0, 77});
    CHECK(out.answers[0].status.code() == StatusCode::OUTCOME_UNKNOWN);
  });
  CHECK(cluster.node(0).owners.empty());
}

TEST_CASE("story: an entry of an earlier epoch is not committed by counting it") {
  // One entry is under way to each follower at a time.
  Cluster cluster({}, [](ReplicaSettings& settings) { settings.window_bytes = 1; });
  Simulation& simulation = cluster.simulation;
  // The first leader has an entry for itself.
  cluster.cut_off(0, true);
  simulation.put(cluster.node(0), "k", std::string(400, 'x'), [](const Status&, const auto&) {});
  const uint64_t contested = cluster.node(0).replica->log().last_index();
  // So has the second one, in the same place and of a later epoch.
  simulation.promote(cluster.node(1));
  const auto& asked = cluster.node(2).replica;
  const Epoch before = asked->state().promised;
  REQUIRE(simulation.run_until([&] { return asked->state().promised > before; }, kSecond));
  simulation.block(1, 2, true);
  REQUIRE(simulation.run_until([&] { return cluster.node(1).replica->role() == Role::kLeader; },
                               kSecond));
  cluster.cut_off(1, true);
  // The first leads again: its old entry comes to lie on two nodes of three, its new one does not.
  simulation.block(0, 2, false);
  simulation.block(2, 0, false);
  simulation.promote(cluster.node(0));
  REQUIRE(
      simulation.run_until([&] { return asked->log().last_index() >= contested; }, 2 * kSecond));
  simulation.block(0, 2, true);
  simulation.run_for(300 * kMillisecond);
  CHECK(cluster.node(0).replica->commit_index() < contested);
  // For the second one's entry is of a later epoch, and may win yet.
  simulation.crash(cluster.node(0));
  cluster.cut_off(1, false);
  REQUIRE(cluster.promote(1));
  simulation.start(cluster.node(0));
  cluster.cut_off(0, false);
  simulation.run_for(2 * kSecond);
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(cluster.node(i).replica->log().epoch_at(contested) == Epoch{2, cluster.node(1).key});
  }
  CHECK(simulation.problem() == "");
}

TEST_CASE("story: a promise is on the disk before anybody leads by it") {
  // Whether the network or the disk is quicker is the seed's.
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SimOptions options;
    options.seed = seed;
    Cluster cluster(options);
    cluster.cut_off(0, true);
    cluster.simulation.promote(cluster.node(1));
    REQUIRE(cluster.simulation.run_until(
        [&] { return cluster.node(1).replica->role() == Role::kLeader; }, kSecond));
    for (const std::size_t i : {1, 2}) {
      INFO("seed " << seed << ", " << cluster.node(i).id);
      const auto kept = HardState::decode(cluster.node(i).disk.state);
      REQUIRE(kept.has_value());
      CHECK(kept->promised == cluster.node(1).replica->epoch());
    }
  }
}

TEST_CASE("story: without a quorum nothing is ordered once the leader knows") {
  Cluster cluster;
  cluster.simulation.crash(cluster.node(1));
  cluster.simulation.crash(cluster.node(2));
  cluster.simulation.run_for(1 * kSecond);
  const uint64_t last = cluster.node(0).replica->log().last_index();
  const auto outcome = cluster.put(0, "k", "v");
  CHECK(outcome.status.code() == StatusCode::NO_QUORUM);
  CHECK_THAT(outcome.status.message(), Contains("write_quorum is 2"));
  CHECK(cluster.node(0).replica->log().last_index() == last);
}

TEST_CASE("story: a promotion copies the most advanced granted log") {
  Cluster cluster;
  cluster.cut_off(2, true);
  REQUIRE(cluster.put(0, "k", "only on node1 and node2").status.is_ok());
  cluster.simulation.crash(cluster.node(0));
  cluster.cut_off(2, false);
  REQUIRE(cluster.promote(2));
  CHECK(cluster.get(2, "k").value == "only on node1 and node2");
}

TEST_CASE(
    "story: a promotion without enough grants fails with words, and disturbs nobody for long") {
  Cluster cluster;
  cluster.cut_off(2, true);
  CHECK_FALSE(cluster.promote(2));
  REQUIRE_FALSE(cluster.simulation.command_answers().empty());
  const Status& status = cluster.simulation.command_answers().back().status;
  CHECK(status.code() == StatusCode::NO_QUORUM);
  CHECK_THAT(status.message(), Contains("votes but received") && Contains("--force"));
  cluster.cut_off(2, false);
  cluster.simulation.run_for(2 * kSecond);
  CHECK(cluster.put(2, "k", "v").status.is_ok());
}

TEST_CASE("story: a node that lost its data is refused, and grants nothing") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.wipe(cluster.node(2));
  cluster.simulation.start(cluster.node(2));
  cluster.simulation.run_for(1 * kSecond);
  CHECK(cluster.node(2).replica->is_fresh());
  REQUIRE_FALSE(cluster.simulation.refusals().empty());
  CHECK_THAT(cluster.simulation.refusals().back(), Contains("a different data directory"));
  cluster.simulation.crash(cluster.node(0));
  CHECK_FALSE(cluster.promote(1));
}

TEST_CASE("story: after a checkpoint a replaced node is taken, and one that lost its data is not") {
  ReplicaSettings settings;
  settings.node_id = "node1";
  for (const char* const id : {"node1", "node2", "node3"})
    settings.members.insert({id, "10.0.0.1:1"});
  Recovered recovered;
  recovered.state.identity = 1;
  recovered.state.incarnation = 5;
  recovered.state.base = {{{1, node_key("node2")}, 1}, settings.members, 0};
  recovered.state.known[node_key("node3")] = 3;
  recovered.applied = 1;
  Replica replica(settings, recovered);
  const PeerHello lost{"node3", 4, 0, ""};
  const PeerHello replaced{"node3", 4, 5, ""};
  CHECK_FALSE(replica.admit(replaced).is_ok());
  CheckpointOffer offer;
  offer.epoch = {2, node_key("node2")};
  offer.incarnation = 5;
  offer.position = {offer.epoch, 100};
  offer.members = settings.members;
  Actions out;
  replica.begin_install(offer, out);
  replica.finish_install(kSecond, out);
  CHECK_FALSE(replica.admit(lost).is_ok());
  CHECK(replica.admit(replaced).is_ok());
  replica.peer_up(replaced, kSecond, out);
  CHECK_FALSE(replica.admit({"node3", 3, 5, ""}).is_ok());
}

TEST_CASE("story: an old removal does not forget a node that has come again") {
  Members all;
  for (const char* const id : {"node1", "node2", "node3"}) all.insert({id, "10.0.0.1:1"});
  Members fewer = all;
  fewer.erase(node_key("node3"));
  const Epoch epoch{1, node_key("node2")};
  ReplicaSettings settings;
  settings.node_id = "node1";
  settings.members = all;
  Recovered recovered;
  recovered.state.identity = 1;
  recovered.state.incarnation = 5;
  recovered.state.base = {{epoch, 1}, all, 0};
  recovered.state.known[node_key("node3")] = 3;
  recovered.applied = 1;
  for (const Members* const members : {&fewer, &all}) {
    recovered.entries.push_back(Entry::order(recovered.entries.size() + 2, epoch,
                                             EntryKind::kMembers, 0,
                                             draft_payload(members->encode())));
  }
  Replica replica(settings, recovered);
  Actions out;
  replica.start(kSecond, out);
  replica.peer_up({"node2", 2, 5, ""}, kSecond, out);
  replica.journal_done(out.journal.back().sequence, kSecond, out);
  replica.receive(epoch.node, Append{epoch, {epoch, 3}, 3, 0, {}}, kSecond, out);
  replica.settle(kSecond, out);
  REQUIRE(out.applies.back().index == 3);
  // Emptied, it may have lost what it had acknowledged. It may also have been replaced in between.
  CHECK_FALSE(replica.admit({"node3", 4, 0, ""}).is_ok());
  CHECK(replica.admit({"node3", 4, 5, ""}).is_ok());
}

TEST_CASE("story: the first leader, without its data, forms no second cluster") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.wipe(cluster.node(0));
  cluster.simulation.start(cluster.node(0));
  cluster.simulation.run_for(2 * kSecond);
  CHECK(cluster.node(0).replica->is_fresh());
  REQUIRE(cluster.promote(1));
  CHECK(cluster.get(1, "k").value == "v");
}

TEST_CASE("story: members come and go through the log, replaced nodes with empty disks") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.wipe(cluster.node(2));
  const Nanos now = cluster.simulation.now();
  CHECK(cluster
            .command([&](Replica& replica, Actions& out) {
              replica.remove_member({0, 1}, node_key("node3"), now, out);
            })
            .is_ok());
  CHECK(cluster.node(0).replica->members().count() == 2);
  cluster.simulation.start(cluster.node(2));
  const Status added = cluster.command([&](Replica& replica, Actions& out) {
    replica.add_member({0, 2}, {"node3", "10.0.0.3:1"}, cluster.simulation.now(), out);
  });
  CHECK(added.to_string() == "ok");
  CHECK(cluster.node(0).replica->members().count() == 3);
  CHECK(cluster.get(2, "k").value == "v");
  const Status again = cluster.command([&](Replica& replica, Actions& out) {
    replica.add_member({0, 3}, {"node3", "10.0.0.3:1"}, cluster.simulation.now(), out);
  });
  CHECK(again.code() == StatusCode::CONFLICT);
  // The others know it as well: without the leader they are a quorum.
  cluster.simulation.crash(cluster.node(0));
  REQUIRE(cluster.promote(1));
  CHECK(cluster.put(2, "k", "after").status.is_ok());
}

TEST_CASE("story: after everybody was killed, members of before a committed change do not count") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.wipe(cluster.node(2));
  REQUIRE(cluster
              .command([&](Replica& replica, Actions& out) {
                replica.remove_member({0, 1}, node_key("node3"), cluster.simulation.now(), out);
              })
              .is_ok());
  cluster.simulation.start(cluster.node(2));
  REQUIRE(cluster
              .command([&](Replica& replica, Actions& out) {
                replica.add_member({0, 2}, {"node3", "10.0.0.3:1"}, cluster.simulation.now(), out);
              })
              .is_ok());
  for (std::size_t i = 0; i < 3; ++i) cluster.simulation.crash(cluster.node(i));
  // node2 does not come back. Between the two changes it was needed; now two of three are enough.
  cluster.simulation.start(cluster.node(0));
  cluster.simulation.start(cluster.node(2));
  REQUIRE(cluster.promote(0));
  CHECK(cluster.get(2, "k").value == "v");
}

TEST_CASE("story: members that were never agreed on are no quorum of a read") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "old").status.is_ok());
  cluster.simulation.add_node("node4");
  cluster.simulation.start(cluster.node(3));
  for (const std::size_t other : {1, 2}) {
    cluster.simulation.block(0, other, true);
    cluster.simulation.block(other, 0, true);
  }
  // The others agree on another leader. The old one, cut off from them, takes in a fourth node: of
  // the four it reaches a half, before the change is on its own disk.
  REQUIRE(cluster.promote(1));
  REQUIRE(cluster.put(1, "k", "new").status.is_ok());
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.add_member({0, 1}, {"node4", "10.0.0.4:1"}, cluster.simulation.now(), out);
  });
  REQUIRE(cluster.simulation.run_until(
      [&] { return cluster.node(0).replica->members().count() == 4; }, 5 * kSecond));
  CHECK_FALSE(cluster.get(0, "k").status.is_ok());
  CHECK(cluster.simulation.problem() == "");
}

TEST_CASE("story: the office is handed over without a write lost or refused") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.transfer({0, 1}, node_key("node3"), cluster.simulation.now(), out);
  });
  CHECK(cluster.put(0, "k", "during").status.is_ok());
  CHECK(cluster.node(2).replica->is_serving());
  CHECK(cluster.get(1, "k").value == "during");
}

TEST_CASE("story: whoever is to take the office and dies leaves it where it is") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  SECTION("it hears that it shall take over, and dies") {
    cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
      replica.transfer({0, 1}, node_key("node3"), cluster.simulation.now(), out);
    });
    REQUIRE(cluster.simulation.run_until(
        [&] { return cluster.node(2).replica->role() == Role::kCandidate; }, 1 * kSecond));
    cluster.simulation.crash(cluster.node(2));
  }
  SECTION("it is cut off before it hears of it") {
    cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
      replica.transfer({0, 1}, node_key("node3"), cluster.simulation.now(), out);
    });
    cluster.cut_off(2, true);
  }
  SECTION("it is silent already") {
    cluster.cut_off(2, true);
    cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
      replica.transfer({0, 1}, node_key("node3"), cluster.simulation.now(), out);
    });
  }
  const Nanos begun = cluster.simulation.now();
  // Clients retry what was refused.
  std::string last = "none";
  for (;;) {
    const auto outcome = cluster.put(1, "k", "after");
    if (outcome.status.is_ok()) break;
    last = outcome.status.to_string();
    INFO(last << "; " << cluster.node(0).replica->obstacle(cluster.simulation.now()));
    REQUIRE(cluster.simulation.now() - begun < 9 * kSecond);
  }
  CHECK(cluster.simulation.now() - begun < 9 * kSecond);
  CHECK(cluster.get(0, "k").value == "after");
  REQUIRE(cluster.simulation.run_until(
      [&] { return !cluster.simulation.command_answers().empty(); }, 15 * kSecond));
  const Status& status = cluster.simulation.command_answers().back().status;
  CHECK(status.code() != StatusCode::OK);
  CHECK_THAT(status.message(), Contains("node3"));
}

TEST_CASE("story: a word to take over that was lost is said again") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.run_for(500 * kMillisecond);
  cluster.simulation.block(0, 2, true);
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.transfer({0, 1}, node_key("node3"), cluster.simulation.now(), out);
  });
  cluster.simulation.run_for(300 * kMillisecond);
  cluster.simulation.block(0, 2, false);
  CHECK(cluster.simulation.run_until([&] { return cluster.node(2).replica->is_serving(); },
                                     3 * kSecond));
  REQUIRE(cluster.simulation.run_until(
      [&] { return !cluster.simulation.command_answers().empty(); }, 1 * kSecond));
  CHECK(cluster.simulation.command_answers().back().status.is_ok());
}

TEST_CASE("story: a forced promotion begins a new life that the old nodes are no part of") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.run_for(1 * kSecond);
  cluster.simulation.crash(cluster.node(0));
  cluster.simulation.wipe(cluster.node(2));
  cluster.simulation.run_for(1 * kSecond);
  cluster.simulation.promote(cluster.node(1), true);
  cluster.simulation.start(cluster.node(2));
  REQUIRE(cluster.simulation.run_until([&] { return cluster.node(1).replica->is_serving(); },
                                       10 * kSecond));
  CHECK(cluster.get(2, "k").value == "v");
  cluster.simulation.start(cluster.node(0));
  cluster.simulation.run_for(1 * kSecond);
  CHECK_THAT(cluster.simulation.refusals().back(),
             Contains("different clusters with the same cluster_id"));
}

TEST_CASE("story: quorums that do not meet offer no linearizable reads, and say why") {
  SimOptions options;
  options.write_quorum = 1;
  options.read_quorum = 1;
  Cluster cluster(options);
  const auto outcome = cluster.get(0, "k");
  CHECK(outcome.status.code() == StatusCode::NOT_SUPPORTED);
  CHECK_THAT(outcome.status.message(), Contains("write_quorum 1 plus read_quorum 1"));
  CHECK(cluster.get(0, "k", KVH_READ_LEADER).status.is_ok());
}

TEST_CASE("story: reads need R nodes, whatever waits for W") {
  SimOptions options;
  options.write_quorum = 3;
  options.read_quorum = 1;
  Cluster cluster(options);
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  // Ordered before the node goes; it can never be committed while that is away.
  cluster.simulation.put(cluster.node(0), "k", "in flight", [](const Status&, const auto&) {});
  cluster.simulation.crash(cluster.node(2));
  cluster.simulation.run_for(1 * kSecond);
  REQUIRE(cluster.node(0).replica->log().last_index() > cluster.node(0).replica->commit_index());
  CHECK(cluster.get(0, "k").value == "v");
  CHECK(cluster.get(1, "k").value == "v");
  CHECK(cluster.get(1, "k", KVH_READ_LEADER).value == "v");
}

TEST_CASE("story: a cluster whose first leader is killed before anybody has joined is formed") {
  Simulation simulation({});
  simulation.start_all();
  REQUIRE(simulation.run_until(
      [&] { return simulation.nodes()[0].replica->role() == Role::kLeader; }, 5 * kSecond));
  for (const auto& other : {1, 2}) {
    REQUIRE(simulation.nodes()[static_cast<std::size_t>(other)].replica->is_fresh());
  }
  simulation.run_for(1 * kMillisecond);
  simulation.crash(simulation.nodes()[0]);
  simulation.start(simulation.nodes()[0]);
  CHECK(simulation.run_until([&] { return simulation.serving() != nullptr; }, 10 * kSecond));
}

TEST_CASE("story: a leader that has lost the others for good is forced into a new life") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  cluster.simulation.wipe(cluster.node(1));
  cluster.simulation.wipe(cluster.node(2));
  cluster.simulation.run_for(1 * kSecond);
  REQUIRE(cluster.node(0).replica->is_serving());
  const uint64_t life = cluster.node(0).replica->state().incarnation;
  cluster.simulation.promote(cluster.node(0), true);
  CHECK(cluster.node(0).replica->state().incarnation != life);
  cluster.simulation.start(cluster.node(1));
  REQUIRE(cluster.simulation.run_until([&] { return cluster.node(0).replica->is_serving(); },
                                       10 * kSecond));
  CHECK(cluster.get(1, "k").value == "v");
  CHECK(cluster.put(1, "k", "after").status.is_ok());
}

TEST_CASE("story: a removal that the rest could not live with is refused, or ends") {
  SimOptions options;
  options.nodes = 2;
  Cluster cluster(options);
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  const auto remove = [&](Replica& replica, Actions& out) {
    replica.remove_member({0, 1}, node_key("node2"), cluster.simulation.now(), out);
  };
  SECTION("the leader knows that it is alone") {
    cluster.simulation.crash(cluster.node(1));
    cluster.simulation.run_for(1 * kSecond);
    const Status refused = cluster.command(remove);
    CHECK(refused.code() == StatusCode::NO_QUORUM);
    CHECK(cluster.node(0).replica->members().count() == 2);
    cluster.simulation.start(cluster.node(1));
  }
  SECTION("the other dies while it is asked") {
    cluster.simulation.feed(cluster.node(0), remove);
    CHECK(cluster.node(0).replica->others().size() == 1);  // it is listed once while it leaves
    cluster.simulation.crash(cluster.node(1));
    cluster.simulation.run_for(1 * kSecond);
    cluster.simulation.start(cluster.node(1));
    REQUIRE(cluster.simulation.run_until(
        [&] {
          const Replica& leader = *cluster.node(0).replica;
          return leader.members().count() == 1 &&
                 leader.commit_index() == leader.log().last_index();
        },
        10 * kSecond));
  }
  cluster.simulation.run_for(1 * kSecond);
  CHECK(cluster.put(0, "k", "after").status.is_ok());
}

TEST_CASE("story: the quorums of the leader's file take the place of those of before") {
  uint32_t write_quorum = 0;
  Cluster cluster(
      {}, [&](ReplicaSettings& settings) { settings.members.chosen_write_quorum = write_quorum; });
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  write_quorum = 3;
  for (std::size_t i = 0; i < 3; ++i) {
    cluster.simulation.crash(cluster.node(i));
    cluster.simulation.start(cluster.node(i));
  }
  REQUIRE(cluster.simulation.run_until(
      [&] {
        const SimNode* const leader = cluster.simulation.serving();
        return leader != nullptr && leader->replica->members().write_quorum() == 3;
      },
      10 * kSecond));
  REQUIRE(cluster.put(0, "k", "everywhere").status.is_ok());
  cluster.simulation.crash(cluster.node(0));
  cluster.simulation.crash(cluster.node(1));
  // One grant is enough now, the node's own: each has everything. To serve it needs them all.
  cluster.simulation.promote(cluster.node(2));
  REQUIRE(cluster.simulation.run_until(
      [&] { return cluster.node(2).replica->role() == Role::kLeader; }, 3 * kSecond));
  cluster.simulation.start(cluster.node(0));
  cluster.simulation.start(cluster.node(1));
  REQUIRE(cluster.simulation.run_until([&] { return cluster.node(2).replica->is_serving(); },
                                       10 * kSecond));
  CHECK(cluster.get(1, "k").value == "everywhere");
  CHECK(cluster.simulation.problem() == "");
}

TEST_CASE("story: a cluster is not formed over the head of a node with data") {
  Simulation simulation({});
  uint64_t data_version = 7;
  simulation.set_settings([&](ReplicaSettings& settings) {
    if (settings.node_id == "node2") settings.data_version = data_version;
  });
  simulation.start_all();
  simulation.run_for(3 * kSecond);
  CHECK(simulation.serving() == nullptr);
  CHECK_THAT(simulation.nodes()[0].replica->obstacle(simulation.now()),
             Contains("node2 already holds data"));
  simulation.crash(simulation.nodes()[1]);
  data_version = 0;
  simulation.start(simulation.nodes()[1]);
  REQUIRE(simulation.run_until([&] { return simulation.serving() != nullptr; }, 5 * kSecond));
  // Nor is one with data taken in later: a checkpoint would replace it.
  const Status refused = simulation.nodes()[0].replica->admit({"node2", 5, 0, "", 7});
  CHECK_THAT(refused.message(), Contains("data from outside this cluster"));
}

TEST_CASE("story: a node that never comes can be taken back before it is a member") {
  Cluster cluster;
  const auto& answers = cluster.simulation.command_answers();
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.add_member({0, 1}, {"node4", "10.0.0.4:1"}, cluster.simulation.now(), out);
  });
  cluster.simulation.run_for(1 * kSecond);
  CHECK(answers.empty());
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.remove_member({0, 2}, node_key("node4"), cluster.simulation.now(), out);
  });
  REQUIRE(cluster.simulation.run_until([&] { return answers.size() == 2; }, 1 * kSecond));
  CHECK(answers[0].status.code() == StatusCode::CANCELLED);
  CHECK(answers[1].status.is_ok());
  CHECK(cluster.node(0).replica->members().count() == 3);
}

TEST_CASE("story: a follower that is slow to apply holds its budget and one more entry") {
  Cluster cluster({}, [](ReplicaSettings& settings) { settings.max_waiting_bytes = 3000; });
  Simulation& simulation = cluster.simulation;
  SimNode& slow = cluster.node(2);
  simulation.run_for(1 * kSecond);
  // The simulation starts to apply only when an entry arrives in an empty queue.
  slow.to_apply.emplace_back();
  for (const char letter : {'a', 'b', 'c', 'd'}) {
    REQUIRE(cluster.put(0, "k", std::string(4500, letter)).status.is_ok());
    simulation.run_for(100 * kMillisecond);
  }
  CHECK(slow.replica->log().memory_bytes() < 2000 + 3000 + 4500);

  std::vector<Entry> handed_out(slow.to_apply.begin() + 1, slow.to_apply.end());
  slow.to_apply.clear();
  simulation.feed(slow, [&](Replica&, Actions& out) { out.applies = handed_out; });
  CHECK(simulation.run_until([&] { return slow.data.applied == cluster.node(0).data.applied; },
                             2 * kSecond));
  CHECK(simulation.problem() == "");
}
