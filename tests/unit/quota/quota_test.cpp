// The filter `quota`, on a store in memory and with times that the test chooses.
#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <thread>

#include "kvhost/testing/fake_store.hpp"
#include "kvhost/testing/filter_under_test.hpp"

using namespace kvhost;
using namespace kvhost::testing;
using Catch::Contains;

namespace {

constexpr uint64_t kMs = 1'000'000;

struct Quota {
  Result<Component> create(const Values& options) {
    return Component::create(*find_component(load_plugin(QUOTA_PLUGIN).value(), "quota"), host,
                             options);
  }
  FilterUnderTest start(const Values& options) {
    FilterUnderTest filter(create(options).value());
    REQUIRE(filter.component().start().is_ok());
    return filter;
  }

  FakeStore store{Completion::kThread};
  FakeHost host{store.table()};
};

FakeWriter writer_at(uint64_t ms, std::string user = "shop") {
  return {.user = std::move(user), .received_ns = (1000 + ms) * kMs};
}

int admitted_of(FilterUnderTest& filter, int count, const FakeWriter& writer) {
  int admitted = 0;
  for (int i = 0; i < count; ++i) admitted += filter.check_put("k", "v", writer).is_ok() ? 1 : 0;
  return admitted;
}

template <typename Condition>
bool becomes_true(Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

}  // namespace

TEST_CASE("quota: a bucket holds one second of writes, and refills at the rate") {
  Quota quota;
  auto filter = quota.start({{"users[0].user", "shop"}, {"users[0].writes_per_second", "128"}});
  CHECK(admitted_of(filter, 1000, writer_at(0)) == 128);
  const Status refusal = filter.check_put("k", "v", writer_at(0));
  CHECK(refusal.code() == StatusCode::OVERLOADED);
  CHECK_THAT(refusal.message(), Contains("\"shop\"") && Contains("128 writes a second"));
  CHECK(admitted_of(filter, 1000, writer_at(250)) == 32);
  CHECK(admitted_of(filter, 1000, writer_at(100)) == 0);  // an earlier time adds nothing
  CHECK(admitted_of(filter, 1000, writer_at(60'000)) == 128);
  CHECK(admitted_of(filter, 1000, writer_at(60'000, "other")) == 1000);
  FakeWriter root = writer_at(60'000);
  root.roles = {"root"};
  CHECK(admitted_of(filter, 1000, root) == 1000);
}

TEST_CASE("quota: a request above the burst leaves a debt, and a refusal costs nothing") {
  Quota quota;
  auto filter = quota.start({{"users[0].user", "shop"},
                             {"users[0].writes_per_second", "2"},
                             {"users[0].write_rate", "1KiB"}});
  const std::string large(3 * 1024 - 1, 'v');
  CHECK(filter.check_put("k", large, writer_at(0)).is_ok());
  CHECK_THAT(filter.check_put("k", "v", writer_at(1500)).message(), Contains("1 KiB a second"));
  for (int i = 0; i < 5; ++i) CHECK_FALSE(filter.check_put("k", large, writer_at(2500)).is_ok());
  WriteRequest batch;
  batch.put("a", "v");
  batch.erase("b");
  batch.erase("c");
  CHECK(filter.check(batch, writer_at(2500)).is_ok());
  CHECK(admitted_of(filter, 5, writer_at(2500)) == 1);
}

TEST_CASE("quota: each other user has buckets of its own, in a bounded table") {
  Quota quota;
  auto filter = quota.start({{"users[0].user", "*"},
                             {"users[0].writes_per_second", "2"},
                             {"users[1].user", "shop"},
                             {"users[1].writes_per_second", "5"}});
  CHECK(admitted_of(filter, 9, writer_at(0)) == 5);
  int admitted = 0;
  for (int i = 0; i < 5000; ++i)
    admitted += admitted_of(filter, 3, writer_at(0, std::to_string(i)));
  CHECK(admitted == 2 * 4096 + 2);
  // The idle users are forgotten.
  CHECK(admitted_of(filter, 3, writer_at(2000, "new")) == 2);
  CHECK(admitted_of(filter, 3, writer_at(2000, "newer")) == 2);
  CHECK(admitted_of(filter, 3, writer_at(2000, "")) == 2);
}

TEST_CASE("quota: a full prefix refuses only what adds data under it") {
  Quota quota;
  quota.store.put("b/1", std::string(97, 'v'));
  quota.store.put("a/1", std::string(96, 'v'));
  auto filter = quota.start({{"prefixes[0].prefix", "b/"},
                             {"prefixes[0].max_size", "100B"},
                             {"prefixes[1].prefix", "a/"},
                             {"prefixes[1].max_size", "100B"},
                             {"prefixes[2].prefix", ""},
                             {"prefixes[2].space", "1"},
                             {"prefixes[2].max_size", "1B"}});
  REQUIRE(becomes_true([&] { return filter.limits().at(2).used.has_value(); }));
  CHECK(filter.limits().at(0).used == 99);
  const Status refusal = filter.check_put("b/", "v");
  CHECK(refusal.code() == StatusCode::NO_SPACE);
  CHECK_THAT(refusal.message(), Contains("\"b/\" held 100 B") && Contains("limit is 100 bytes"));
  for (const char* const key : {"", "a/2", "b", "b0", "c"})
    CHECK(filter.check_put(key, "v").is_ok());
  CHECK(filter.check_put("b/2", "v", {.space = 1}).is_ok());
  CHECK(filter.check_put("b/2", "v", {.roles = {"root"}}).is_ok());

  WriteRequest batch;
  batch.erase("b/1");
  batch.expire("b/1", 1000);
  batch.put("a/2", "v");
  CHECK(filter.check(batch).is_ok());
  batch.increment("b/n", 1);
  CHECK(filter.check(batch).code() == StatusCode::NO_SPACE);
  WriteRequest across;
  across.put("b/2", "v", 0, KVH_IN_SPACE(0));
  CHECK(filter.check(across, {.space = 3}).code() == StatusCode::NO_SPACE);
}

TEST_CASE("quota: a failed measurement is reported, and the previous size stays in force") {
  Quota quota;
  quota.store.put("a/1", "value");
  auto filter = quota.start({{"prefixes[0].prefix", "a/"},
                             {"prefixes[0].max_size", "1B"},
                             {"measure_interval", "200ms"}});
  REQUIRE(becomes_true([&] { return filter.limits().at(0).used.has_value(); }));
  REQUIRE(becomes_true([&] {
    quota.store.fail_next({StatusCode::CORRUPTION, "a block is corrupt"});
    return !filter.limits().at(0).used.has_value();
  }));
  CHECK(filter.check_put("a/2", "v").code() == StatusCode::NO_SPACE);
}

TEST_CASE("quota: options that contradict each other are refused") {
  Quota quota;
  const auto error_of = [&](const Values& options) { return quota.create(options).status(); };
  for (const auto& [first, second] :
       {std::pair("a/", "a/b"), {"a/b", "a/"}, {"a", "a"}, {"", "a"}}) {
    CHECK_THAT(error_of({{"prefixes[0].prefix", first},
                         {"prefixes[0].max_size", "1B"},
                         {"prefixes[1].prefix", second},
                         {"prefixes[1].max_size", "1B"}})
                   .message(),
               Contains("prefixes[1].prefix") && Contains("overlaps"));
  }
  CHECK_THAT(error_of({{"users[0].user", "a"}}).message(), Contains("has no limit"));
  CHECK_THAT(error_of({{"users[0].user", "a"},
                       {"users[0].write_rate", "1B"},
                       {"users[1].user", "a"},
                       {"users[1].write_rate", "2B"}})
                 .message(),
             Contains("listed twice"));
}
