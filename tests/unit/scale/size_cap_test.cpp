// A lossy drop takes only the oldest records of clients, and little more than it must.
#include "kvhost/engine/side_records.hpp"
#include "unit/scale/scale_story.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine::testing {
namespace {

constexpr uint64_t kCapBytes = 1 << 20;
// The services' space, and the store's spaces for request ids, leases, users and the seal.
constexpr uint32_t kStoreSpaces[] = {KVH_SERVICE_SPACE, 0xFFFFFFF0, kLeaseSpace, 0xFFFFFFF3,
                                     0xFFFFFFF4};

Options lossy_options() {
  Options options = scale_options();
  options.allow_lossy_drop = true;
  return options;
}

std::shared_ptr<CompactionPolicy> capped_policy(uint64_t file_bytes = 64 << 10) {
  return std::make_shared<TimeWindowPolicy>(
      TimeWindowOptions{.max_bytes = kCapBytes, .target_file_bytes = file_bytes});
}

// As the policies of earlier SDKs cap the size.
class WholeRunsPolicy final : public CompactionPolicy {
 public:
  explicit WholeRunsPolicy(std::size_t runs_at_once) : runs_(runs_at_once) {}

  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent>, Deadline) override {
    policy::PlanBuilder plan(tree);
    if (tree.total_bytes > kCapBytes && tree.runs.size() > runs_) {
      Job job;
      job.type = JobType::kDropOldestLossy;
      plan.add(std::move(job), plan.whole_runs(tree.runs.size() - runs_, tree.runs.size()));
    }
    return plan.take();
  }

 private:
  const std::size_t runs_;
};

// The order of these keys says nothing about their age.
std::string scattered_key(uint64_t i) { return numbered("key", Random(i).below(1'000'000'000)); }

void write_scattered(Story& story, uint64_t first, uint64_t end) {
  Random random(first);
  for (uint64_t i = first; i < end; ++i) story.put(scattered_key(i), noise(random, 1000));
  story.flush();
}

// Returns the first key that is left, and requires all later ones.
uint64_t oldest_survivor(Story& story, uint64_t end) {
  uint64_t first = 0;
  while (first < end && story.get(scattered_key(first)) == "(absent)") ++first;
  for (uint64_t i = first; i < end; ++i) REQUIRE(story.get(scattered_key(i)) != "(absent)");
  return first;
}

void put_in(Story& story, uint32_t space, std::string_view key, std::string_view value) {
  WriteBatch batch;
  batch.put(space, key, value);
  story.write(batch);
}

TEST_CASE("size cap: the store's own records outlive every drop, whatever the policy") {
  const std::size_t whole_runs = GENERATE(0, 1, 3);
  INFO("runs at once: " << whole_runs);
  Story story(lossy_options());
  story.engine().set_policy(
      whole_runs == 0 ? capped_policy() : std::make_shared<WholeRunsPolicy>(whole_runs), "capped");
  for (const uint32_t space : kStoreSpaces) {
    put_in(story, space, "kept", "first");
    put_in(story, space, "removed", "first");
  }
  for (uint64_t first = 0; first < 5000; first += 50) {
    write_scattered(story, first, first + 50);
    if (first == 200) {
      WriteBatch batch;
      for (const uint32_t space : kStoreSpaces) batch.erase(space, "removed");
      batch.put(kStoreSpaces[0], "kept", "second");
      story.write(batch);
    }
    REQUIRE(settle(story).table_bytes <= kCapBytes);
    story.clock.advance_ms(kHourMs / 2);
  }
  CHECK_THAT(settle(story).quarantine_reason, Catch::Equals(""));
  CHECK(settle(story).table_bytes > kCapBytes * 3 / 4);
  story.crash();
  CHECK(oldest_survivor(story, 5000) > 3900);
  for (const uint32_t space : kStoreSpaces) {
    CHECK(story.get("kept", nullptr, space) == (space == kStoreSpaces[0] ? "second" : "first"));
    CHECK(story.get("removed", nullptr, space) == "(absent)");
  }
}

TEST_CASE("size cap: one large run loses only its oldest part") {
  const uint64_t file_bytes = GENERATE(uint64_t{64} << 10, uint64_t{64} << 20);
  Story story(lossy_options());
  story.engine().set_policy(shipped_policy("leveled", file_bytes), "leveled");
  write_scattered(story, 0, 400);
  // The versions jump, as they do after a restore.
  REQUIRE(story.engine().advance_sequence().is_ok());
  write_scattered(story, 400, 950);
  story.compact();
  story.engine().set_policy(capped_policy(file_bytes), "time-window");
  for (uint64_t end = 1000; end <= 2500; end += 50) {
    write_scattered(story, end - 50, end);
    const uint64_t bytes = settle(story).table_bytes;
    REQUIRE(bytes <= kCapBytes);
    REQUIRE(bytes > kCapBytes * 0.85);
    oldest_survivor(story, end);
  }
}

TEST_CASE("size cap: a lone run above the cap is trimmed") {
  Story story(lossy_options());
  write_scattered(story, 0, 2000);
  story.compact();
  story.engine().set_policy(capped_policy(), "time-window");
  CHECK(settle(story).table_bytes <= kCapBytes);
  CHECK(oldest_survivor(story, 2000) < 1150);
}

TEST_CASE("size cap: a disk without space for a rewrite does not stop it") {
  Story story(lossy_options());
  put_in(story, kStoreSpaces[3], "user", "kept");
  write_scattered(story, 0, 2000);
  story.compact();
  story.faults.fail("append *.sst nth=1 once ENOSPC");
  story.engine().set_policy(capped_policy(), "time-window");
  CHECK(settle(story).table_bytes <= kCapBytes);
  CHECK(story.faults.faults() == 1);
  CHECK(count_keys(story) > 800);
  CHECK(story.get("user", nullptr, kStoreSpaces[3]) == "kept");
}

TEST_CASE("size cap: a corrupt block in the oldest table does not stop it") {
  Story story(lossy_options());
  story.engine().set_policy(shipped_policy("tiered", 64 << 20), "tiered");
  put_in(story, kStoreSpaces[3], "user", "kept");
  write_scattered(story, 0, 1000);
  story.compact();
  const std::string path = table_path("db", story.engine().tree().runs.at(0).files.at(0).view.id);
  REQUIRE(story.disk.open_positioned(path).value()->write_at(500'000, "corrupt").is_ok());
  story.engine().set_policy(capped_policy(), "time-window");
  write_scattered(story, 1000, 1050);
  CHECK(settle(story).table_bytes <= kCapBytes);
  CHECK(oldest_survivor(story, 1050) == 1000);
  CHECK(story.get("user", nullptr, kStoreSpaces[3]) == "kept");
}

TEST_CASE("size cap: a rewrite whose output is corrupt loses no further key") {
  Story story(lossy_options());
  story.engine().set_policy(shipped_policy("tiered", 64 << 20), "tiered");
  write_scattered(story, 0, 2000);
  story.compact();
  const uint64_t input = story.engine().tree().runs.at(0).files.at(0).view.id;
  story.faults.fail("read " + table_path("db", input + 1) + " nth=1 once short");
  story.engine().set_policy(capped_policy(), "time-window");
  // The failure is reported unless the next attempt has already succeeded.
  static_cast<void>(story.engine().wait_until_idle());
  CHECK(story.faults.faults() == 1);
  CHECK(oldest_survivor(story, 2000) < 1150);
}

TEST_CASE("size cap: side records go with their keys, and only with them") {
  Story story(lossy_options());
  story.engine().set_policy(capped_policy(), "time-window");
  WriteBatch track;
  track.track(0, 0);
  story.write(track);
  put_in(story, kLeaseSpace, lease_key(LeaseRecord::kOpen, 7), "1000");
  Random random(1);
  for (uint64_t i = 0; i < 4000; ++i) {
    WriteBatch batch;
    batch.put_leased(0, scattered_key(i), noise(random, 1000), 7, Expiry::after_ms(kDayMs));
    REQUIRE(story.write(batch).outcome.is_ok());
    if (i % 50 == 0) settle(story);
  }
  story.flush();
  CHECK(settle(story).table_bytes <= kCapBytes);
  const uint64_t keys = count_keys(story);
  CHECK(keys > 700);
  CHECK(count_keys(story, {facts_space(0), {}, {}}) == keys);
  CHECK(count_keys(story, {expiry_space(0), {}, {}}) == keys);
  CHECK(count_keys(story, {kLeaseSpace, {}, {}}) == keys + 1);
  CHECK(count_keys(story, {kTrackingSpace, {}, {}}) == 1);
}

TEST_CASE("size cap: a policy that finds nothing to drop does not try for ever") {
  Story story(lossy_options());
  story.engine().set_policy(capped_policy(), "time-window");
  Random random(1);
  for (uint64_t i = 0; i < 1500; ++i) {
    put_in(story, kStoreSpaces[1], numbered("id", i), noise(random, 1000));
  }
  story.flush();
  CHECK_THAT(settle(story).quarantine_reason, Catch::Equals(""));
  CHECK(count_keys(story, {kStoreSpaces[1], {}, {}}) == 1500);
}

}  // namespace
}  // namespace kvhost::engine::testing
