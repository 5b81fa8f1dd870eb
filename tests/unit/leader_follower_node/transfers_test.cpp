// Checkpoints on their way while disks take their time and links break.
#include "node/transfers.hpp"

#include <catch2/catch.hpp>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "kvhost/testing/fake_state_machine.hpp"

using namespace kvhost::leader_follower;

namespace {

const NodeKey kFirstNode = node_key("node1");
const NodeKey kSecondNode = node_key("node2");

ReplicaSettings settings_of(const std::string& id) {
  ReplicaSettings settings;
  settings.node_id = id;
  for (const char* const one : {"node1", "node2"}) settings.members.insert({one, "10.0.0.1:1"});
  settings.is_first_leader = id == "node1";
  return settings;
}

// One node's transfers; its loop runs only when the test lets it, its clock when the test says so.
struct End {
  kvhost::testing::FakeStateMachine state;
  boost::asio::io_context loop;
  Replica replica;
  ApplyDriver applies{kvhost::StateMachine(state.table()), {}};
  Actions actions;
  std::vector<Message> sent;
  Nanos now = kSecond;
  Transfers transfers;

  explicit End(const std::string& id)
      : replica(settings_of(id), Recovered{}),
        transfers(
            Transfers::Node{loop, replica, applies,
                            [this](NodeKey, const Message& message) { sent.push_back(message); },
                            [this]() -> Actions& { return actions; },
                            [](uint64_t, const std::function<void()>& then) { then(); },
                            [this] { return now; }},
            kvhost::StateMachine(state.table()), kvhost::Log(), 0) {
    replica.start(now, actions);
  }
  ~End() {
    transfers.stop();
    applies.stop();
  }

  template <typename Kind>
  const Kind* last() const {
    for (auto message = sent.rbegin(); message != sent.rend(); ++message) {
      if (const auto* const found = std::get_if<Kind>(&*message)) return found;
    }
    return nullptr;
  }
  template <typename Kind>
  bool sends() {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    while (last<Kind>() == nullptr && std::chrono::steady_clock::now() < end) {
      loop.restart();
      loop.run_for(std::chrono::milliseconds(5));
    }
    return last<Kind>() != nullptr;
  }
};

// A leader whose only other node has just come, and gets a checkpoint.
struct LeaderEnd : End {
  LeaderEnd() : End("node1") {
    link();  // they form a cluster, and greet each other anew
    link();
    replica.applied(1, now, actions);
    replica.settle(now, actions);
    REQUIRE(actions.checkpoints == std::vector<NodeKey>{kSecondNode});
    const kvh_position first{replica.state().incarnation, 1, 1};
    const kvh_ordered_batch nothing{};
    state.table()->apply(state.table()->self, &first, &nothing, 1, sizeof nothing, {}, nullptr);
    transfers.offer(kSecondNode);
    REQUIRE(sends<CheckpointOffer>());
  }
  void link() { replica.peer_up({"node2", 2, 0, "", 0}, now, actions); }
};

}  // namespace

TEST_CASE("transfers: a checkpoint is kept for a receiver that is linked, and for a while after") {
  LeaderEnd leader;
  const uint64_t transfer = leader.last<CheckpointOffer>()->transfer;
  const auto is_kept = [&] {
    leader.transfers.tick();
    leader.sent.clear();
    leader.transfers.offer(kSecondNode);
    return leader.sends<CheckpointOffer>() && leader.last<CheckpointOffer>()->transfer == transfer;
  };
  leader.now += 60 * kSecond;
  CHECK(is_kept());
  leader.replica.peer_down(kSecondNode, leader.now, leader.actions);
  leader.now += 20 * kSecond;
  CHECK(is_kept());
  leader.now += 40 * kSecond;
  CHECK_FALSE(is_kept());
}

TEST_CASE("transfers: an offer that is repeated while its install begins changes nothing") {
  LeaderEnd leader;
  const CheckpointOffer offer = *leader.last<CheckpointOffer>();
  End receiver("node2");
  receiver.transfers.offered(kFirstNode, offer);
  receiver.transfers.offered(kFirstNode, offer);
  REQUIRE(receiver.sends<CheckpointAsk>());
  CHECK(receiver.last<CheckpointAsk>()->transfer == offer.transfer);
  CHECK(receiver.last<CheckpointEnd>() == nullptr);
}

TEST_CASE("transfers: the offer that follows another takes its place, however slowly that begins") {
  LeaderEnd leader;
  const CheckpointOffer first = *leader.last<CheckpointOffer>();
  CheckpointOffer second = first;
  ++second.transfer;
  End receiver("node2");
  receiver.transfers.offered(kFirstNode, first);
  receiver.transfers.offered(kFirstNode, second);
  REQUIRE(receiver.sends<CheckpointAsk>());
  CHECK(receiver.last<CheckpointAsk>()->transfer == second.transfer);
  CHECK(receiver.last<CheckpointEnd>() == nullptr);
}

TEST_CASE("transfers: requests that are repeated while the sender is busy do not pile up") {
  LeaderEnd leader;
  End receiver("node2");
  receiver.transfers.offered(kFirstNode, *leader.last<CheckpointOffer>());
  REQUIRE(receiver.sends<CheckpointAsk>());
  for (int i = 0; i < 1000; ++i) {
    leader.transfers.asked(kSecondNode, *receiver.last<CheckpointAsk>());
  }
  // The offer of another checkpoint shows that all earlier reads have ended.
  const NodeKey third = node_key("node3");
  leader.sent.clear();
  leader.transfers.offer(third);
  REQUIRE(leader.sends<CheckpointOffer>());
  CHECK(leader.sent.size() < 100);
  leader.sent.clear();
  leader.transfers.asked(kSecondNode, *receiver.last<CheckpointAsk>());
  CHECK(leader.sends<CheckpointChunk>());
}
