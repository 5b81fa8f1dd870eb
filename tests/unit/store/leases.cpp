// A lease's life on one node: its keys, its renewals, and which time counts.
#include "lease/lease_records.hpp"
#include "unit/store/history_store.hpp"

namespace kvhost::host::testing {
namespace {

std::pair<Status, std::vector<LeaseInfo>> lease(const HistoryStore& node, LeaseAction action,
                                                int64_t id, uint64_t ttl_ms = 0) {
  return HistoryStore::await<std::vector<LeaseInfo>>([&](auto done) {
    call_lease(node.store(), node.call(), {action, id, ttl_ms}, done);
  });
}

Status put_leased(const HistoryStore& node, const std::vector<std::string>& keys, int64_t id) {
  WriteRequest request;
  for (const std::string& key : keys) request.put_leased(key, "v", id);
  return node.write(node.call(), request).first;
}

void grant_with_key(const HistoryStore& node) {
  REQUIRE(lease(node, LeaseAction::kGrant, 1, 10'000).first.is_ok());
  REQUIRE(put_leased(node, {"k"}, 1).is_ok());
}

uint64_t lease_records(const HistoryStore& node) {
  return node.engine->estimate_keys({engine::kLeaseSpace, {}, {}})->keys;
}

}  // namespace

TEST_CASE("leases: a lease ends a TTL after its last renewal, and watchers see its deletes") {
  HistoryStore node;
  grant_with_key(node);
  EventLog events(node, node.call(), {});
  node.pass(9'000);
  CHECK(lease(node, LeaseAction::kDescribe, 1).second.at(0).remaining_ms == 1'000);
  CHECK(lease(node, LeaseAction::kRenew, 1).second.at(0).ttl_ms == 10'000);
  node.pass(10'000);
  CHECK(node.has("k"));
  node.pass(250);
  CHECK(events.take() == "-k ");
  CHECK(lease_records(node) == 0);
  CHECK(node.facade->counters().expired_leases == 1);
  for (const LeaseAction action :
       {LeaseAction::kRenew, LeaseAction::kRevoke, LeaseAction::kDescribe}) {
    CHECK(lease(node, action, 1).first.code() == StatusCode::KEY_ABSENT);
  }
  CHECK(put_leased(node, {"k"}, 1).code() == StatusCode::KEY_ABSENT);
}

TEST_CASE("leases: a key that is written again leaves its lease") {
  const HistoryStore node;
  REQUIRE(lease(node, LeaseAction::kGrant, 1, 1'000).first.is_ok());
  const int64_t other = lease(node, LeaseAction::kGrant, 0, 1'000).second.at(0).id;
  REQUIRE(put_leased(node, {"kept", "moved", "plain"}, 1).is_ok());
  REQUIRE(put_leased(node, {"moved"}, other).is_ok());
  REQUIRE(node.write(node.call(), put_request("plain", "2")).first.is_ok());
  const auto keys = lease(node, LeaseAction::kDescribeKeys, 1).second.at(0).keys;
  REQUIRE(keys.size() == 1);
  CHECK(keys[0].key == "kept");
  CHECK(lease(node, LeaseAction::kList, 0).second.size() == 2);
  CHECK(lease(node, LeaseAction::kRevoke, 1).first.is_ok());
  CHECK(std::vector{node.has("kept"), node.has("moved"), node.has("plain")} ==
        std::vector{false, true, true});
}

TEST_CASE("leases: bad requests are refused") {
  const HistoryStore node;
  grant_with_key(node);
  CHECK(lease(node, LeaseAction::kGrant, 1, 1'000).first.code() == StatusCode::CONFLICT);
  CHECK(lease(node, LeaseAction::kGrant, 2, 999).first.code() == StatusCode::INVALID_ARGUMENT);
  CHECK(lease(node, LeaseAction::kGrant, 2, UINT64_MAX).first.code() ==
        StatusCode::INVALID_ARGUMENT);
  CHECK(put_leased(node, {"k"}, 0).code() == StatusCode::INVALID_ARGUMENT);
}

TEST_CASE("leases: a put with an absent lease fails alone in its group") {
  const HistoryStore node;
  WriteRequest leased;
  leased.put_leased("leased", "v", 9);
  std::promise<Status> first;
  std::promise<Status> second;
  node.store().begin_group();
  node.store().write(node.call(), put_request("plain", "v"),
                     [&](const Status& status, const WriteReply&) { first.set_value(status); });
  node.store().write(node.call(), leased,
                     [&](const Status& status, const WriteReply&) { second.set_value(status); });
  node.store().submit_group();
  CHECK(first.get_future().get().is_ok());
  CHECK(second.get_future().get().code() == StatusCode::KEY_ABSENT);
}

TEST_CASE("leases: downtime and a leap of the clock do not age a lease") {
  HistoryStore node;
  grant_with_key(node);
  if (GENERATE(false, true)) {
    node.clock.advance_ms(60'000);
    node.restart();
  } else {
    node.clock.set_wall_ms(node.clock.wall_ms() + 60'000);
    node.clock.advance_ms(1);
    REQUIRE(node.write(node.call(), put_request("stamped", "v")).first.is_ok());
    node.pass(0);
  }
  node.pass(10'000);
  CHECK(node.has("k"));
  node.pass(250);
  CHECK_FALSE(node.has("k"));
}

TEST_CASE("leases: a lease keeps its age through a restart, and then gets a grace period") {
  HistoryStore node;
  grant_with_key(node);
  const auto remaining_after_restart = [&](uint64_t uptime_ms) {
    node.pass(uptime_ms);
    node.clock.advance_ms(60'000);
    node.restart();
    return lease(node, LeaseAction::kDescribe, 1).second.at(0).remaining_ms;
  };
  CHECK(remaining_after_restart(4'000) == 6'000);
  CHECK(remaining_after_restart(5'000) == 3'000);
  CHECK(remaining_after_restart(2'000) == 2'000);
  node.pass(2'000);
  CHECK(node.has("k"));
  node.pass(250);
  CHECK_FALSE(node.has("k"));
}

TEST_CASE("leases: a deposed leader cannot end a lease that was renewed") {
  const HistoryStore node;
  grant_with_key(node);
  const engine::WriteBatch stale = close_batch(1, find_lease(*node.engine, 1)->version);
  REQUIRE(lease(node, LeaseAction::kRenew, 1).first.is_ok());
  CHECK(node.engine->write({}, stale)->outcome.code() == StatusCode::CONDITION_FAILED);
}

TEST_CASE("leases: many keys go in several batches, and the leader finishes a closed lease") {
  HistoryStore node;
  grant_with_key(node);
  std::vector<std::string> keys(2'500);
  for (std::size_t i = 0; i < keys.size(); ++i) keys[i] = "key" + std::to_string(i);
  REQUIRE(put_leased(node, keys, 1).is_ok());
  if (GENERATE(false, true)) {
    CHECK(lease(node, LeaseAction::kRevoke, 1).first.is_ok());
  } else {
    REQUIRE(node.engine->write({}, close_batch(1, std::nullopt))->outcome.is_ok());
    CHECK(lease(node, LeaseAction::kGrant, 1, 1'000).first.code() == StatusCode::CONFLICT);
    CHECK(put_leased(node, {"late"}, 1).code() == StatusCode::KEY_ABSENT);
    node.restart();
  }
  CHECK(node.engine->estimate_keys({})->keys == 0);
  CHECK(lease_records(node) == 0);
}

}  // namespace kvhost::host::testing
