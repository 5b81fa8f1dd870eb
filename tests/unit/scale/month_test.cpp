// A month in the life of a database under each policy: sessions that expire, a time series, a
// queue, overwrites and idle days. KVHOST_SEED replays a run.
#include <cstdio>
#include <cstdlib>
#include <map>

#include "unit/scale/scale_story.hpp"

namespace kvhost::engine::testing {
namespace {

class Application {
 public:
  Application(Story& story, uint64_t seed) : story_(story), random_(seed) {
    for (int i = 0; i < 8000; ++i) add_session();
    for (uint64_t i = 0; i < kAccounts; ++i) put(numbered("account/", i), 0);
  }

  void work_for_an_hour() {
    for (int i = 0; i < 20; ++i) add_session();
    for (int i = 0; i < 40; ++i) put(numbered("series/", points_++), 3 * kDayMs);
    for (int i = 0; i < 30; ++i) put(numbered("account/", random_.below(kAccounts)), 0);
    for (int i = 0; i < 30; ++i) put(numbered("queue/", tail_++), 0);
    for (; head_ + 100 < tail_; ++head_) {
      story_.erase(numbered("queue/", head_));
      expiries_.erase(numbered("queue/", head_));
    }
    for (int i = 0; i < 20; ++i) {
      REQUIRE(story_.get(numbered("account/", random_.below(kAccounts))).size() == kValueBytes);
    }
  }

  // Compares the keys with the engine's, and returns their size with their values.
  uint64_t check_live_bytes() {
    const uint64_t now_ms = story_.engine().now_ms();
    std::erase_if(expiries_, [now_ms](const auto& one) { return one.second <= now_ms; });
    const auto keys = story_.engine().iterator({}, {}).value();
    uint64_t bytes = 0;
    keys->seek_to_first();
    for (const auto& [key, expiry] : expiries_) {
      if (!keys->valid() || keys->key() != key) FAIL("the engine and the model differ at " << key);
      bytes += key.size() + kValueBytes;
      keys->next();
    }
    REQUIRE_FALSE(keys->valid());
    return bytes;
  }

 private:
  static constexpr uint64_t kAccounts = 3000;
  static constexpr std::size_t kValueBytes = 200;

  void put(const std::string& key, uint64_t ttl_ms) {
    story_.put(key, noise(random_, kValueBytes),
               ttl_ms == 0 ? Expiry::never() : Expiry::after_ms(ttl_ms));
    expiries_[key] = ttl_ms == 0 ? UINT64_MAX : story_.engine().now_ms() + ttl_ms;
  }
  void add_session() {
    put(numbered("session/", random_.below(1'000'000'000)),
        random_.one_in(200) ? 3650 * kDayMs : 1 + random_.below(30 * kDayMs));
  }

  Story& story_;
  Random random_;
  std::map<std::string, uint64_t> expiries_;
  uint64_t points_ = 0;
  uint64_t head_ = 0;
  uint64_t tail_ = 0;
};

struct MonthBounds {
  double write_amplification;  // of the tables, without the WAL
  double space_amplification;
};

void live_for_a_month(const std::string& name, const MonthBounds& bounds) {
  const char* const given = std::getenv("KVHOST_SEED");
  const uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
  INFO("seed " << seed);
  Options options = scale_options();
  // Small blocks make the fences outgrow this budget.
  options.memory = 512 << 10;
  options.block_size = 512;
  options.max_open_tables = 16;
  Story story(options);
  story.engine().set_policy(shipped_policy(name), name);
  Application application(story, seed);

  double space = 0;
  uint64_t memory = 0;
  uint64_t tables = 0;
  uint64_t idle_bytes = 0;
  uint64_t bytes_before_idleness = 0;
  Statistics now = settle(story);
  for (int day = 0; day < 31; ++day) {
    INFO("day " << day);
    const bool is_idle = day % 7 >= 5 || day >= 21;
    if (day == 21) bytes_before_idleness = now.table_bytes;
    for (int hour = 0; hour < 24; ++hour) {
      if (!is_idle) application.work_for_an_hour();
      const uint64_t written = now.compaction_bytes_written;
      now = pass_time(story, kHourMs);
      if (day >= 21) idle_bytes += now.compaction_bytes_written - written;
      memory =
          std::max(memory, now.memtable_bytes + now.block_cache_bytes + now.filter_and_fence_bytes);
      tables = std::max(tables, now.tables);
      REQUIRE(now.open_tables <= options.max_open_tables);
      REQUIRE(now.expiry_lag_ms <= 7 * kDayMs);
      REQUIRE_THAT(now.quarantine_reason, Catch::Equals(""));
    }
    space = std::max(space, static_cast<double>(now.table_bytes) /
                                static_cast<double>(application.check_live_bytes()));
  }
  const double writes =
      static_cast<double>(now.flush_bytes_written + now.compaction_bytes_written) /
      static_cast<double>(now.user_bytes_written);
  const double idle_rewrites =
      static_cast<double>(idle_bytes) / static_cast<double>(bytes_before_idleness);
  std::printf(
      "%s: wrote %.1f times the data; rewrote the database %.1f times in ten idle days; peaks: "
      "%.2f times the live data, %.0f %% of the memory, %d tables\n",
      name.c_str(), writes, idle_rewrites, space,
      100 * static_cast<double>(memory) / static_cast<double>(options.memory),
      static_cast<int>(tables));
  CHECK(now.pages_indexes);
  CHECK(writes < bounds.write_amplification);
  CHECK(idle_rewrites < 2);
  CHECK(space < bounds.space_amplification);
  CHECK(memory <= options.memory);
  CHECK(tables < 300);
}

TEST_CASE("a month with leveled") { live_for_a_month("leveled", {16, 1.8}); }
TEST_CASE("a month with tiered") { live_for_a_month("tiered", {8, 3}); }
TEST_CASE("a month with lazy-leveled") { live_for_a_month("lazy-leveled", {12, 2}); }
TEST_CASE("a month with time-window") { live_for_a_month("time-window", {8, 3}); }

}  // namespace
}  // namespace kvhost::engine::testing
