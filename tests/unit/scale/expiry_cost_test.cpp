// Removing expired records costs in proportion to the space that it frees.
#include <functional>

#include "unit/scale/scale_story.hpp"

namespace kvhost::engine::testing {
namespace {

// Leaves one run of about 2 MB. A TTL of 0 stands for none.
Statistics load_with_ttls(Story& story, const std::function<uint64_t(uint64_t)>& ttl_ms_of,
                          const std::function<std::size_t(uint64_t)>& size_of = nullptr) {
  Random random(1);
  for (uint64_t i = 0; i < 8000; ++i) {
    const uint64_t ttl_ms = ttl_ms_of(i);
    story.put(numbered("key", i), noise(random, size_of ? size_of(i) : 200),
              ttl_ms == 0 ? Expiry::never() : Expiry::after_ms(ttl_ms));
  }
  story.compact();
  return settle(story);
}

uint64_t spread_over_a_month(uint64_t i) { return 1 + Random(i).below(30 * kDayMs); }

// As an outsider wrote it with an earlier SDK.
class HourlyPolicy final : public CompactionPolicy {
 public:
  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent>, Deadline) override {
    policy::PlanBuilder plan(tree);
    policy::rewrite_overdue(plan, kHourMs);
    return plan.take();
  }
};

TEST_CASE("expiry: an idle database is not rewritten for a few expired records") {
  const std::string name = any_shipped_policy();
  INFO(name);
  Story story(scale_options());
  story.engine().set_policy(shipped_policy(name), name);
  const Statistics loaded = load_with_ttls(story, spread_over_a_month);
  CHECK(pass_time(story, kDayMs).compaction_bytes_written == loaded.compaction_bytes_written);

  const Statistics end = pass_time(story, 30 * kDayMs, 6 * kHourMs);
  CHECK(end.table_bytes == 0);
  CHECK(end.compaction_bytes_written - loaded.compaction_bytes_written < 4 * loaded.table_bytes);
  CHECK(end.quarantine_reason.empty());
}

TEST_CASE("expiry: a few far longer TTLs do not hide that the rest has expired") {
  const std::string name = any_shipped_policy();
  INFO(name);
  Story story(scale_options());
  story.engine().set_policy(shipped_policy(name), name);
  const Statistics loaded =
      load_with_ttls(story, [](uint64_t i) { return i % 50 == 0 ? 3650 * kDayMs : kHourMs; });
  CHECK(pass_time(story, 4 * kHourMs).table_bytes < loaded.table_bytes / 10);
  CHECK(count_keys(story) == 8000 / 50);
}

TEST_CASE("expiry: bytes decide, and not the number of records") {
  const bool is_large = GENERATE(false, true);
  Story story(scale_options());
  const Statistics loaded = load_with_ttls(
      story, [=](uint64_t i) { return (i % 20 == 0) == is_large ? kHourMs : 0; },
      [](uint64_t i) { return i % 20 == 0 ? 6000 : 10; });
  const Statistics later = pass_time(story, 4 * kHourMs);
  if (is_large) {
    CHECK(later.table_bytes < loaded.table_bytes / 4);
  } else {
    CHECK(later.compaction_bytes_written - loaded.compaction_bytes_written <
          loaded.table_bytes / 10);
  }
}

TEST_CASE("expiry: a single expired record leaves after a week") {
  const std::string name = any_shipped_policy();
  INFO(name);
  Story story(scale_options());
  story.engine().set_policy(shipped_policy(name), name);
  load_with_ttls(story, [](uint64_t i) { return i == 1234 ? kHourMs : 0; });
  CHECK(pass_time(story, 7 * kDayMs, kDayMs).entries_expired_reclaimed == 0);
  const Statistics end = pass_time(story, kHourMs);
  CHECK(end.entries_expired_reclaimed == 1);
  CHECK(end.expiry_lag_ms == 0);
}

TEST_CASE("expiry: a short lag is kept, and its cost never quarantines a policy") {
  const bool is_shipped = GENERATE(false, true);
  Story story(scale_options());
  load_with_ttls(story, spread_over_a_month);
  std::shared_ptr<CompactionPolicy> policy = std::make_shared<HourlyPolicy>();
  if (is_shipped) policy = std::make_shared<TieredPolicy>(TieredOptions{.expiry_lag_ms = kHourMs});
  story.engine().set_policy(policy, "hourly");
  const Statistics before = settle(story);
  for (int step = 0; step < 24; ++step) {
    const Statistics now = pass_time(story, 6 * kHourMs, 6 * kHourMs);
    REQUIRE_THAT(now.quarantine_reason, Catch::Equals(""));
    REQUIRE(now.expiry_lag_ms < kHourMs);
  }
  CHECK(settle(story).compaction_bytes_written - before.compaction_bytes_written >
        10 * before.table_bytes);
}

}  // namespace
}  // namespace kvhost::engine::testing
