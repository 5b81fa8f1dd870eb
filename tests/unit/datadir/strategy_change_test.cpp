// The protocol that strategy_change.hpp explains, step by step and with a power cut at each call.
#include "unit/datadir/model_node.hpp"

namespace kvhost::host::testing {
namespace {

using enum support::ChangeStep;

struct ChangingPair {
  ChangingPair() {
    leader.start("old");
    follower.start("old");
    REQUIRE(leader.put("k") == StatusCode::OK);
  }
  void confirm() {
    for (ModelNode* const node : cluster.nodes) REQUIRE(node->step(kPrepare).has_value());
    seal = support::from_json<support::OrderedStep>(leader.step(kSeal).value()).version;
    for (ModelNode* const node : cluster.nodes) REQUIRE(node->step(kConfirm, seal).has_value());
  }
  // Lets the members act by themselves, first now and then after `seconds`.
  void look(int seconds) {
    for (const int offset : {0, seconds}) {
      now += std::chrono::seconds(offset);
      for (ModelNode* const node : cluster.nodes) node->change->look(now);
    }
  }

  ModelCluster cluster;
  ModelNode leader{"a", cluster};
  ModelNode follower{"b", cluster};
  uint64_t seal = 0;
  StrategyChange::Clock::time_point now = StrategyChange::Clock::now();
};

}  // namespace

TEST_CASE_METHOD(ChangingPair, "change: the members pass through each state") {
  CHECK(follower.change->state() == ChangeState::kIdle);
  confirm();
  CHECK(follower.change->state() == ChangeState::kConfirmed);
  CHECK(leader.put("late") == StatusCode::DRAINING);
  follower.is_connected = GENERATE(true, false);  // It may miss the commit.
  REQUIRE(leader.step(kCommit).has_value());
  for (ModelNode* const node : cluster.nodes) {
    REQUIRE(node->step(kLeave).has_value());
    CHECK(node->change->state() == ChangeState::kLeaving);
    CHECK(node->change->restarts());
    node->stop();
    REQUIRE(node->open("new").is_ok());
    CHECK(node->change->state() == ChangeState::kForming);
    CHECK(node->step(kPrepare).status().code() == StatusCode::CONFLICT);
    CHECK(node->has_file("strategy.old/old"));
    node->data->started(std::nullopt);
    CHECK_FALSE(node->has_file("strategy.old"));
  }
  CHECK(leader.engine->last_sequence() == follower.engine->last_sequence());
  cluster.log.clear();
  follower.is_connected = true;
  look(0);
  const auto status = support::from_json<support::ChangeStatus>(follower.step(kStatus).value());
  CHECK((status.completed == 42 && !status.forming));
  CHECK(status.finished.value_or(support::FinishTime{0, UINT64_MAX}).is_recent());
  CHECK(follower.change->state() == ChangeState::kIdle);
  CHECK((follower.has_key("k") && !follower.has_key("late") && !follower.has_file("CHANGE")));
}

TEST_CASE_METHOD(ChangingPair, "change: a step out of order changes nothing") {
  for (const auto step : {kSeal, kConfirm, kCommit, kAbort, kLeave}) {
    CHECK(leader.step(step).status().code() == StatusCode::CONFLICT);
  }
  REQUIRE(leader.step(kPrepare).has_value());
  for (const auto step : {kConfirm, kCommit, kAbort, kLeave}) {
    CHECK(leader.step(step).status().code() == StatusCode::CONFLICT);
  }
  CHECK(leader.change->state() == ChangeState::kPrepared);
  CHECK(leader.put("more") == StatusCode::OK);
}

TEST_CASE_METHOD(ChangingPair, "change: the members decide without kvctl") {
  confirm();
  follower.lose_power();
  follower.start("old");
  CHECK(follower.change->state() == ChangeState::kConfirmed);
  SECTION("the leader aborts an undecided seal") {
    look(4);
    CHECK(leader.change->seal().change == 42);
    look(1);
    look(0);
    CHECK(follower.change->state() == ChangeState::kIdle);
    CHECK_FALSE(follower.has_file("CHANGE"));
    CHECK(leader.put("more") == StatusCode::OK);
  }
  SECTION("every member follows a commit") {
    REQUIRE(leader.step(kCommit).has_value());
    follower.may_stop = false;  // The operator has already begun to stop it.
    look(1);
    CHECK(leader.change->state() == ChangeState::kLeaving);
    CHECK(follower.change->state() == ChangeState::kCommitted);
    follower.stop();
    CHECK(follower.open("old").code() == StatusCode::CONFIG_ERROR);
    follower.start("new");
    CHECK(follower.has_key("k"));
  }
}

TEST_CASE("change: a power cut at any call of the conversion loses nothing") {
  bool was_cut = true;
  for (uint64_t call = 1; was_cut; ++call) {
    ChangingPair pair;
    pair.confirm();
    pair.follower.is_connected = false;
    REQUIRE(pair.leader.step(kCommit).has_value());
    ModelNode& node = pair.follower;
    REQUIRE(node.step(kLeave).has_value());
    node.lose_power();
    node.disk.set_crash_after(call, call);
    was_cut = !node.open("new");
    node.lose_power();
    INFO("call " << call);
    node.start("new");
    CHECK((node.has_key("k") && !node.has_file("old")));
    CHECK(node.engine->last_sequence() == pair.seal + 3);
    CHECK(node.change->seal().completed_changes == 1);
    CHECK(node.change->state() == ChangeState::kForming);
  }
}

TEST_CASE("change: a sole node commits only when it has closed its engine") {
  ModelCluster cluster;
  ModelNode node("a", cluster);
  node.start("old");
  REQUIRE(node.put("k") == StatusCode::OK);
  REQUIRE(node.step(kPrepare).has_value());
  REQUIRE(node.step(kLeave).has_value());
  CHECK(node.change->state() == ChangeState::kLeavingAlone);
  CHECK_FALSE(node.has_file("CHANGE"));
  SECTION("it stops") {
    node.stop();
    node.start("new");
    CHECK((node.has_key("k") && node.change->seal().last_completed == 42));
  }
  SECTION("it crashes") {
    node.lose_power();
    CHECK(node.open("new").code() == StatusCode::CONFIG_ERROR);
  }
  SECTION("a member joins meanwhile") {
    const ModelNode joiner("b", cluster);
    node.stop();
    CHECK_FALSE(node.has_file("CHANGE"));
  }
}

}  // namespace kvhost::host::testing
