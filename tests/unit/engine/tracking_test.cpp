// The facts of keys in tracked spaces, comparisons of them, and leased puts.
#include <chrono>
#include <future>
#include <map>
#include <string>
#include <vector>

#include "base/random.hpp"
#include "engine_story.hpp"
#include "kvhost/engine/side_records.hpp"
#include "support/golden_file.hpp"

namespace kvhost::engine::testing {
namespace {

using Field = Comparison::Field;
using Relation = Comparison::Relation;

WriteResult track(Story& story, uint64_t from = 0) {
  WriteBatch batch;
  batch.track(0, from);
  return story.write(batch);
}

std::string facts_text(const kvh_key_facts& facts) {
  return std::to_string(facts.revision) + "/" + std::to_string(facts.created) + "/" +
         std::to_string(facts.changes) + "/" + std::to_string(facts.lease);
}

// "revision/created/changes/lease".
std::string facts_of(Story& story, std::string_view key) {
  const uint64_t version = story.version_of(key);
  if (version == 0) return "(absent)";
  return facts_text(key_facts(version, story.engine().get({}, facts_space(0), key)->value.view()));
}

bool comparison_holds(Story& story, std::string_view key, const Comparison& how, int64_t number,
                      std::string_view value = {}) {
  WriteBatch batch;
  batch.require_comparison(0, key, how, number, value);
  return story.write(batch).outcome.is_ok();
}

void open_lease(Story& story, int64_t lease) {
  WriteBatch batch;
  batch.put(kLeaseSpace, lease_key(LeaseRecord::kOpen, lease), "1000");
  story.write(batch);
}

// The changes and the creation of each key, by the rules of etcd.
struct FactsModel {
  std::map<std::string, kvh_key_facts> keys;

  void apply(const WriteBatch& batch, uint64_t revision) {
    WriteBatch::Reader reader = batch.reader();
    while (*reader.next()) {
      if (!reader.op()) continue;
      const BatchOp op = reader.op().value_or(BatchOp());
      const std::string key(op.key);
      if (op.type == OpType::kDelete) {
        keys.erase(key);
      } else if (op.type == OpType::kDeleteRange) {
        std::erase_if(keys,
                      [&](const auto& one) { return one.first >= key && one.first < op.value; });
      } else if (op.type != OpType::kExpire || keys.contains(key)) {
        kvh_key_facts& facts =
            keys.try_emplace(key, kvh_key_facts{0, revision, 0, 0}).first->second;
        facts = {revision, facts.created, facts.changes + 1, op.lease};
      }
    }
  }
};

WriteBatch random_tracked_batch(Random& random) {
  const auto key = [&] { return std::string(1, static_cast<char>('a' + random.below(6))); };
  WriteBatch batch;
  for (uint64_t left = 1 + random.below(5); left > 0; --left) {
    const std::string first = key();
    const uint64_t kind = random.below(7);
    if (kind <= 1) batch.put(0, first, "1");
    if (kind == 2) batch.put_leased(0, first, "2", 7);
    if (kind == 3) batch.erase(0, first);
    if (kind == 4) batch.erase_range(0, first, key());
    if (kind == 5) batch.increment(0, first, 1);
    if (kind == 6) batch.expire(0, first, Expiry::after_ms(1 + random.below(1000)));
  }
  batch.require_tracked(0);
  return batch;
}

}  // namespace

TEST_CASE("tracking: the side records are those of their fixture") {
  Story story;
  track(story);
  open_lease(story, 7);
  story.put("k", "1");
  WriteBatch batch;
  batch.put_leased(0, "k", "2", 7, Expiry::after_ms(60'000));
  story.write(batch);
  std::string listing;
  for (const uint32_t space : side_spaces()) {
    for (const char byte : story.scan({space, {}, {}})) {
      if (listing.empty() || listing.back() == '\n') listing += std::to_string(space) + ":";
      listing += " " + std::to_string(static_cast<uint8_t>(byte));
    }
    if (!listing.empty() && listing.back() != '\n') listing += '\n';
  }
  CHECK(kvhost::testing::golden_text("tests/data/fixtures/side-records-1.txt", listing) == listing);
}

TEST_CASE("tracking: facts follow a key, and operations keep consecutive versions") {
  Story story;
  story.put("old", "1");
  WriteBatch both;
  both.put(0, "a", "1");
  both.put(0, "old", "2");
  both.require_tracked(0);
  CHECK(story.write(both).outcome.reason() == KVH_REASON_NOT_TRACKED);
  REQUIRE(track(story).version == 2);
  CHECK(facts_of(story, "old") == "1/1/1/0");

  const WriteResult result = story.write(both);
  CHECK(result.ops.at(0).version == 3);
  CHECK(result.ops.at(1).version == 4);
  CHECK(result.version == 6);
  CHECK(facts_of(story, "old") == "6/1/2/0");
  story.kill();
  CHECK(story.engine().tracked_from(0) == 2);
  CHECK(story.engine().tracked_from(1) == 0);
  // Without require_tracked(), the result has the version of the last operation.
  CHECK(story.put("a", "2") == 7);
  CHECK(facts_of(story, "a") == "8/6/2/0");
  story.erase("a");
  story.erase_range("b", std::nullopt);
  CHECK(story.scan({facts_space(0), {}, {}}).empty());
}

TEST_CASE("tracking: the facts of random batches match a model, also within a group") {
  Story story;
  Random random(GENERATE(1U, 2U, 3U));
  track(story);
  open_lease(story, 7);
  FactsModel model;
  for (int round = 0; round < 60; ++round) {
    std::vector<WriteBatch> batches;
    std::vector<std::promise<Result<WriteResult>>> results(1 + random.below(8));
    for (auto& result : results) {
      story.engine().write_async(
          {.more_follow = true}, batches.emplace_back(random_tracked_batch(random)),
          [&result](Result<WriteResult> outcome) { result.set_value(std::move(outcome)); });
    }
    story.engine().start_writes();
    for (std::size_t i = 0; i < batches.size(); ++i) {
      const WriteResult result = results[i].get_future().get().value();
      REQUIRE(result.outcome.is_ok());
      model.apply(batches[i], result.version);
    }
    if (random.one_in(10)) story.flush();
    if (random.one_in(20)) story.kill();
    for (const std::string key : {"a", "b", "c", "d", "e", "f"}) {
      const auto found = model.keys.find(key);
      REQUIRE(facts_of(story, key) ==
              (found == model.keys.end() ? "(absent)" : facts_text(found->second)));
    }
  }
}

TEST_CASE("tracking: comparisons of one key and of a range") {
  Story story;
  track(story);
  story.put("a", "m");
  story.put("a", "n");
  story.put("b", "z");
  CHECK(comparison_holds(story, "a", {Field::kRevision}, 5));
  CHECK(comparison_holds(story, "a", {Field::kCreated, Relation::kLess}, 4));
  CHECK(comparison_holds(story, "a", {Field::kChanges, Relation::kGreater}, -1));
  CHECK_FALSE(comparison_holds(story, "a", {Field::kLease, Relation::kNotEqual}, 0));
  CHECK(comparison_holds(story, "a", {Field::kValue, Relation::kGreater}, 0, "m"));
  CHECK(comparison_holds(story, "absent", {Field::kCreated}, 0));
  CHECK_FALSE(comparison_holds(story, "absent", {Field::kValue, Relation::kNotEqual}, 0, "m"));
  CHECK(comparison_holds(story, "absent", {Field::kValue, Relation::kNotEqual, true}, 0, "m"));

  const Comparison all_older{Field::kRevision, Relation::kLess, false, true};
  CHECK(comparison_holds(story, "a", all_older, 8));
  CHECK_FALSE(comparison_holds(story, "a", all_older, 7));
  CHECK(comparison_holds(story, "a", {Field::kRevision, Relation::kLess, false, true, "b"}, 7));
  CHECK(comparison_holds(story, "c", {Field::kChanges, Relation::kEqual, false, true}, 0));
  CHECK(comparison_holds(story, "b", {Field::kChanges, Relation::kEqual, false, true, "a"}, 0));

  // The first write of a group is not yet published when the second is evaluated.
  WriteBatch insert;
  insert.put(0, "c", "1");
  WriteBatch guarded;
  guarded.require_comparison(0, "a", all_older, 8);
  story.engine().write_async({.more_follow = true}, insert, [](const Result<WriteResult>&) {});
  CHECK(story.write(guarded).outcome.code() == StatusCode::CONDITION_FAILED);
}

TEST_CASE("tracking: the oldest revision only rises, and untracking deletes the side records") {
  Story story;
  track(story);
  story.put("a", "1", Expiry::after_ms(1000));
  CHECK(track(story).outcome.is_ok());
  CHECK(story.engine().tracked_from(0) == 1);
  CHECK(track(story, 4).outcome.is_ok());
  CHECK(track(story, 4).outcome.code() == StatusCode::COMPACTED);
  CHECK(track(story, 99).outcome.code() == StatusCode::INVALID_ARGUMENT);
  story.flush();
  story.reopen();
  CHECK(story.engine().tracked_from(0) == 4);
  CHECK(track(story, kUntrack).outcome.is_ok());
  story.put("b", "1", Expiry::after_ms(1000));
  CHECK(story.engine().tracked_from(0) == 0);
  CHECK(story.scan({facts_space(0), {}, {}}).empty());
  CHECK(story.scan({expiry_space(0), {}, {}}).empty());

  WriteBatch crowded;
  crowded.track(0, 0);
  crowded.put(0, "a", "2");
  CHECK(story.engine().write({}, crowded).status().code() == StatusCode::CORRUPTION);
  CHECK(story.engine().tracked_from(0) == 0);
}

TEST_CASE("tracking: a leased put needs an open lease") {
  Story story;
  WriteBatch batch;
  batch.put(0, "plain", "1");
  batch.put_leased(3, "k", "v", -5);
  CHECK(story.write(batch).outcome.code() == StatusCode::KEY_ABSENT);
  CHECK(story.scan().empty());
  open_lease(story, -5);
  const uint64_t version = story.write(batch).version;
  CHECK(story.engine().get({}, 3, "k")->version == version);
  CHECK(version_in(story.get(member_key(-5, 3, "k"), nullptr, kLeaseSpace)) == version);
}

TEST_CASE("tracking: an expired key is deleted whether or not a compaction has dropped it") {
  Story story;
  track(story);
  const uint64_t version = story.put("a", "1", Expiry::after_ms(1000));
  story.clock.advance_ms(2000);
  story.put("later", "1");
  if (GENERATE(false, true)) story.compact();
  WriteBatch batch;
  batch.erase_version(0, "later", version);
  batch.erase_version(0, "a", version);
  batch.erase_version(0, "absent", 0);
  const WriteResult result = story.write(batch);
  CHECK(std::vector{result.ops[0].existed, result.ops[1].existed, result.ops[2].existed} ==
        std::vector{false, true, false});
  CHECK(story.get("a", nullptr, facts_space(0)) == "(absent)");
}

TEST_CASE("tracking: a past state keeps the keys that have expired since") {
  Options options = small_options();
  options.history_retention = std::chrono::hours(1);
  Story story(options);
  track(story);
  WriteBatch batch;
  batch.put(0, "a", "1", Expiry::after_ms(1000));
  batch.put(1, "a", "1", Expiry::after_ms(1000));
  batch.require_tracked(0);
  const uint64_t alive = story.write(batch).version;
  story.clock.advance_ms(2000);
  const uint64_t expired = story.put("b", "2") + 1;
  story.compact();
  const auto then = story.engine().snapshot_at(Moment::of_version(alive));
  CHECK(story.scan({}, then->get()) == "a=1");
  CHECK(story.get("a", then->get()) == "1");
  CHECK(story.get("a", then->get(), 1) == "(absent)");
  CHECK(story.scan({}, story.engine().snapshot_at(Moment::of_version(expired))->get()) == "b=2");
}

TEST_CASE("tracking: a held floor keeps every later state") {
  Options options = small_options();
  options.history_retention = std::chrono::hours(1);
  Story story(options);
  auto hold = story.engine().hold_floor();
  story.put("a", "1");
  const uint64_t second = story.put("a", "2");
  REQUIRE(story.engine().closed_history(true).has_value());
  story.clock.advance_ms(7'200'000);
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (story.engine().history_statistics().floor_version < second) {
    REQUIRE(std::chrono::steady_clock::now() < until);
    story.compact();
  }
  story.compact();
  CHECK(story.scan({}, story.engine().snapshot_before(second, 0)->get()) == "a=1");
  hold->reset();
  CHECK(story.engine().snapshot_before(second, 0).status().code() == StatusCode::COMPACTED);
}

}  // namespace kvhost::engine::testing
