// A manual compaction finishes, or fails, however large the database is.
#include <atomic>
#include <thread>

#include "unit/scale/scale_story.hpp"

namespace kvhost::engine::testing {
namespace {

void put_many(Story& story, uint64_t count, Expiry expiry = {}) {
  Random random(count);
  for (uint64_t i = 0; i < count; ++i) {
    story.put(numbered("key", i), noise(random, 1000), i % 10 == 0 ? expiry : Expiry());
  }
  story.flush();
}

TEST_CASE("a manual compaction rewrites hundreds of tables, one at a time") {
  const std::string name = any_shipped_policy();
  INFO(name);
  Story story(scale_options());
  story.engine().set_policy(shipped_policy(name, 16 << 10), name);
  put_many(story, 5000);
  put_many(story, 5000, Expiry::after_ms(1000));
  story.compact();
  REQUIRE(settle(story).tables > 250);
  story.clock.advance_ms(1000);
  story.compact();
  CHECK(story.engine().statistics().entries_expired_reclaimed == 500);
}

TEST_CASE("the engine does a manual compaction that the policy ignores") {
  Story story(scale_options());
  story.engine().set_policy(std::make_shared<IdlePolicy>(), "idle");
  put_many(story, 200);
  put_many(story, 199);
  story.compact();
  CHECK(story.engine().tree().runs.size() == 1);
  CHECK(story.engine().statistics().entries_dropped_shadowed == 199);
}

TEST_CASE("a manual compaction ends although the writes do not") {
  const std::string name = any_shipped_policy();
  INFO(name);
  Options options = scale_options();
  options.compaction_workers = GENERATE(0, 3);
  Story story(options);
  story.engine().set_policy(shipped_policy(name), name);
  put_many(story, 3000);
  put_many(story, 2999);
  const uint64_t last = story.engine().last_sequence();
  std::jthread writer([&story](const std::stop_token& stop) {
    for (Random random(2); !stop.stop_requested();) {
      WriteBatch batch;
      batch.put(0, numbered("key", random.below(3000)) + "+", noise(random, 1000));
      if (!story.engine().write({}, batch)) return;
    }
  });
  story.compact();
  const TreeSnapshot tree = story.engine().tree();
  writer = {};
  CHECK(std::ranges::count_if(tree.runs, [last](const TreeRun& run) {
          return std::ranges::any_of(
              run.files, [last](const TreeFile& file) { return file.view.min_sequence <= last; });
        }) == 1);
  CHECK(count_keys(story) >= 3000);
}

// Each time that it is asked for a manual compaction, a flush lands before its job ends.
class OutrunPolicy final : public TieredPolicy {
 public:
  explicit OutrunPolicy(Engine& engine) : engine_(engine) {}

  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent> events,
                    Deadline deadline) override {
    if (std::ranges::count(events, TreeEventType::kManual, &TreeEvent::type) == 0) return Plan();
    if (tree.idle_workers == 0) return Plan();
    ++requests;
    WriteBatch batch;
    batch.put(0, numbered("key", 5), "newer");
    KVHOST_TRY(engine_.write({}, batch).status());
    KVHOST_TRY(engine_.flush());
    return TieredPolicy::plan(tree, events, deadline);
  }

  std::atomic<int> requests{0};

 private:
  Engine& engine_;
};

TEST_CASE("a manual compaction does not merge again for the writes that came meanwhile") {
  Story story(scale_options());
  const auto policy = std::make_shared<OutrunPolicy>(story.engine());
  story.engine().set_policy(policy, "outrun");
  put_many(story, 200);
  story.compact();
  CHECK(policy->requests == 1);
  CHECK(story.engine().tree().runs.size() == 2);
}

TEST_CASE("a manual compaction that must leave out a table fails each time") {
  Story story(scale_options());
  story.engine().set_policy(std::make_shared<IdlePolicy>(), "idle");
  put_many(story, 40);
  put_many(story, 39);
  story.disk.flip_bits("db/tables/" + story.disk.list("db/tables").value().front(), 80, 0x08);
  CHECK(story.engine().compact(std::nullopt).code() == StatusCode::CORRUPTION);
  const Status again = story.engine().compact(std::nullopt);
  CHECK(again.code() == StatusCode::CORRUPTION);
  CHECK_THAT(again.message(), Catch::Contains("could not finish: table "));
}

TEST_CASE("a manual compaction fails while a table is unreadable, and finishes afterwards") {
  Story story(scale_options());
  story.engine().set_policy(std::make_shared<IdlePolicy>(), "idle");
  put_many(story, 40);
  put_many(story, 39);
  story.faults.fail("read *.sst nth=1 always EIO");
  CHECK(story.engine().compact(std::nullopt).code() == StatusCode::IO_ERROR);
  CHECK(story.engine().compact(std::nullopt).code() == StatusCode::IO_ERROR);
  story.faults.heal();
  story.compact();
  CHECK(story.engine().tree().runs.size() == 1);
  CHECK(story.engine().statistics().entries_dropped_shadowed == 39);
}

}  // namespace
}  // namespace kvhost::engine::testing
