// Calls with KVH_CALL_TRACKED, and the events of expired keys.
#include "kvhost/engine/side_records.hpp"
#include "unit/store/history_store.hpp"

namespace kvhost::host::testing {
namespace {

// Returns the revision.
uint64_t put_tracked(const HistoryStore& node, const std::vector<std::string>& keys,
                     std::string_view value = "v") {
  WriteRequest request;
  for (const std::string& key : keys) request.put(key, value);
  const auto [status, reply] = node.write(node.tracked(), request);
  REQUIRE(status.is_ok());
  return reply.version;
}

Call at_revision(const HistoryStore& node, uint64_t revision) {
  Call call = node.tracked();
  call.at = Moment::of_version(revision);
  return call;
}

}  // namespace

TEST_CASE("tracked spaces: calls are refused until the space is tracked") {
  const HistoryStore node;
  CHECK(node.read(node.tracked(), "a").first.reason() == KVH_REASON_NOT_TRACKED);
  CHECK(node.write(node.tracked(), put_request("a", "v")).first.reason() == KVH_REASON_NOT_TRACKED);
  CHECK(HistoryStore::await<int>([&](auto done) {
          node.tracking().track({KVH_NO_CLIENT}, 0, done);
        }).first.is_ok());
  CHECK(node.tracking().tracked_from(0) == 1);
  CHECK(node.read(node.tracked(), "a").second.state_revision == 1);
  CHECK_FALSE(HistoryStore::await<int>([&](auto done) {
                node.tracking().track({KVH_NO_CLIENT}, 1, done);
              }).first.is_ok());
}

TEST_CASE("tracked spaces: a read rounds down to a revision, and respects the oldest one") {
  const HistoryStore node;
  REQUIRE(node.track().is_ok());
  const uint64_t first = put_tracked(node, {"a"});
  const uint64_t second = put_tracked(node, {"a", "b"});
  const EntryView now = node.read(node.tracked(), "a").second;
  CHECK(std::vector{now.facts.revision, now.facts.created, now.facts.changes, now.state_revision} ==
        std::vector<uint64_t>{second, first, 2, second});
  CHECK(node.read(at_revision(node, second - 1), "a").second.facts.revision == first);
  CHECK(node.read(at_revision(node, second + 1), "a").first.reason() == KVH_REASON_FUTURE);

  CHECK(node.track(99).reason() == KVH_REASON_FUTURE);
  REQUIRE(node.track(second).is_ok());
  CHECK(node.track(first).code() == StatusCode::COMPACTED);
  CHECK(node.read(at_revision(node, second), "b").second.found);
  CHECK(node.read(at_revision(node, first), "a").first.detail(KVH_DETAIL_FLOOR_VERSION) ==
        std::to_string(second));
  CHECK(EventLog(node, node.tracked(), {{}, second - 2}).opened.code() == StatusCode::COMPACTED);
  CHECK(EventLog(node, node.tracked(), {{}, second - 1}).take() == "+a@7#2,+b@7#1 ");
}

TEST_CASE("tracked spaces: a pinned state serves rows with facts and an exact count") {
  const HistoryStore node;
  REQUIRE(node.track().is_ok());
  const uint64_t revision = put_tracked(node, {"a", "b"});
  const PinnedState pinned = HistoryStore::await<PinnedState>([&](auto done) {
                               node.tracking().pin(node.tracked(), done);
                             }).second;
  put_tracked(node, {"a", "c"});
  CHECK(pinned.revision == revision);
  Call call = node.tracked();
  call.snapshot = pinned.snapshot;
  const auto count =
      HistoryStore::await<KeyCount>([&](auto done) { node.store().estimate_keys(call, {}, done); });
  CHECK(count.second.keys == 2);
  std::vector<uint64_t> revisions;
  const auto keep = [&](const EntryView& row) { revisions.push_back(row.facts.revision); };
  const uint64_t cursor = *node.store().open_cursor(call, {});
  HistoryStore::await<int>(
      [&](auto done) { node.store().next_rows(call, cursor, 10, 0, keep, done); });
  CHECK(revisions == std::vector{revision, revision});
}

TEST_CASE("tracked spaces: a write keeps the state that its conditions saw") {
  const HistoryStore node;
  REQUIRE(node.track().is_ok());
  const uint64_t revision = put_tracked(node, {"a"});
  Call keeping = node.tracked();
  keeping.keeps_preceding = true;
  const bool succeeds = GENERATE(false, true);
  WriteRequest request = put_request("a", "new");
  request.require({"a", KVH_FIELD_CHANGES, KVH_RELATION_EQUAL, succeeds ? 1 : 5});
  const auto [status, reply] = node.write(keeping, request);
  CHECK(status.code() == (succeeds ? StatusCode::OK : StatusCode::CONDITION_FAILED));
  CHECK(reply.version == revision + (succeeds ? 2 : 0));
  put_tracked(node, {"a"});
  Call before = node.tracked();
  before.snapshot = reply.preceding;
  CHECK(node.read(before, "a").second.facts.revision == revision);
  node.store().close_snapshot(node.session, reply.preceding);
  CHECK(node.facade->counters().snapshots == 0);
  // These snapshots have no limit, and leave the session's limit to its cursors.
  for (int i = 0; i < 200; ++i) REQUIRE(node.write(keeping, request).second.preceding != 0);
  CHECK(node.store().open_cursor(node.call(), {}).has_value());
}

TEST_CASE("tracked spaces: a watch gets one delete for each key that existed") {
  HistoryStore node;
  REQUIRE(node.track().is_ok());
  const bool previous = GENERATE(false, true);
  const WatchRequest request{{"a", "d"}, 1, 64 << 10, previous};
  std::optional<EventLog> events(std::in_place, node, node.tracked(), request);
  put_tracked(node, {"a", "b", "c", "d"});
  WriteRequest deletes;
  deletes.put("a", "w");
  deletes.erase("absent");
  deletes.erase_range("b", std::nullopt);
  REQUIRE(node.write(node.call(), deletes).first.is_ok());
  const std::string expected =
      std::string("+a@9#1,+b@9#1,+c@9#1 ") +
      (previous ? "+a@15#2<v#1,-b@15<v#1,-c@15<v#1 " : "+a@15#2,-b@15,-c@15 ");
  CHECK(events->take() == expected);
  events.reset();
  node.restart();
  CHECK(EventLog(node, node.tracked(), request).take() == expected);
}

TEST_CASE("tracked spaces: an expired key causes a delete with its previous value") {
  HistoryStore node;
  REQUIRE(node.track().is_ok());
  WriteRequest request;
  for (const char* key : {"expires", "renewed", "gone"}) request.put(key, "v", 1'000);
  request.expire("renewed", 5'000);
  request.erase_range("gone", "h");
  REQUIRE(node.write(node.call(), request).first.is_ok());
  EventLog events(node, node.call(), {.range = {}, .previous = true});
  node.pass(999);
  CHECK(events.take().empty());
  node.clock.advance_ms(1);
  REQUIRE(node.engine->compact(std::nullopt).is_ok());
  node.pass(0);
  CHECK(events.take() == "-expires<v ");
  node.pass(4'000);
  CHECK(events.take() == "-renewed<v ");
  CHECK(node.engine->estimate_keys({engine::expiry_space(0), {}, {}})->keys == 0);
  CHECK(node.engine->estimate_keys({engine::facts_space(0), {}, {}})->keys == 0);
}

}  // namespace kvhost::host::testing
