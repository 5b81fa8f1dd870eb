// A filter on a store in memory.
#include <array>
#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "host_pump.hpp"
#include "kind_checks.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/testing/fake_store.hpp"
#include "kvhost/testing/filter_under_test.hpp"
#include "subject.hpp"

namespace kvhost::conformance {
namespace {

// Runs `body(filter, store)` on a started filter, and then checks its stop.
template <typename Body>
void with_filter(const Subject& subject, Report& report, Body body) {
  const kvh_component* const descriptor = load_subject(subject, report);
  if (descriptor == nullptr) return;
  testing::FakeStore store(testing::Completion::kThread);
  testing::FakeHost host(store.table());
  const HostPump pump(host);
  auto component = create_subject(subject, *descriptor, host, report);
  if (!component) return;
  testing::FilterUnderTest filter(std::move(*component));
  static_cast<void>(filter.limits());  // The host asks before the start and after the stop too.
  if (const Status started = filter.component().start(); !started) {
    return report.fail("start failed: " + started.to_string());
  }
  body(filter, store);
  filter.component().stop();
  report.expect(store.open_sessions() + store.open_watches() + store.pending() == 0,
                "after stop, the filter still has " + count_text(store.open_sessions(), "session") +
                    " and " + count_text(store.pending(), "store call") + " open");
  for (const FilterLimit& limit : filter.limits()) {
    report.expect(!limit.scope.empty() && !limit.unit.empty(), "a limit has no scope or no unit");
  }
}

// Every kind of operation and condition. The requests borrow `key` and `value`.
std::array<WriteRequest, 5> sample_writes(std::string_view key, std::string_view value) {
  std::array<WriteRequest, 5> all;
  all[0].put(key, value);
  all[1].increment(key, INT64_MIN);
  all[2].expire(key, 1);
  all[3].put_leased(key, value, 1);
  all[3].require_absent(key);
  all[4].erase(key);
  all[4].erase_range(key, std::nullopt);
  all[4].put(key, value, 1000, KVH_IN_SPACE(15));
  all[4].require({.key = key, .field = KVH_FIELD_VALUE, .value = value});
  return all;
}

// Returns what is wrong with a filter's answer, or an empty string.
std::string flaw_of_verdict(const Status& verdict) {
  if (verdict.is_ok()) return {};
  if (!is_filter_refusal(verdict.code())) {
    return "check_write must answer ok, invalid-argument, overloaded or no-space, but answered " +
           verdict.to_string();
  }
  // A Status replaces an empty message with the code's meaning.
  return verdict.cause() == verdict.info().meaning ? "a refusal has no message" : "";
}

}  // namespace

void check_filter_verdicts(const Subject& subject, Report& report) {
  with_filter(subject, report, [&](testing::FilterUnderTest& filter, testing::FakeStore&) {
    const std::vector<std::string> texts = {"", "a", std::string("\0\xff\r\n", 4), R"({"a":[1]})",
                                            std::string(std::size_t{64} << 10, '[')};
    const std::vector<testing::FakeWriter> writers = {
        {}, {.user = "alice", .space = 15}, {.user = "admin", .roles = {"reader", "root"}}};
    for (const testing::FakeWriter& writer : writers) {
      for (std::size_t i = 0; i < texts.size() * texts.size(); ++i) {
        for (const auto& write : sample_writes(texts[i / texts.size()], texts[i % texts.size()])) {
          const std::string flaw = flaw_of_verdict(filter.check(write, writer));
          if (!flaw.empty()) return report.fail(flaw);
        }
      }
    }
  });
}

void check_filter_threads(const Subject& subject, Report& report) {
  with_filter(subject, report, [&](testing::FilterUnderTest& filter, testing::FakeStore& store) {
    // The median is far below the bound on a busy machine too, unless the filter waits.
    constexpr int kChecks = 2'000;
    constexpr std::chrono::milliseconds kSlow(1);
    std::atomic<int> slow_checks{0};
    std::array<std::string, 4> flaws;
    std::vector<std::thread> threads;
    threads.reserve(flaws.size());
    for (std::string& flaw : flaws) {
      threads.emplace_back([&filter, &flaw, &slow_checks, kSlow] {
        for (int i = 0; i < kChecks && flaw.empty() && slow_checks <= 2 * kChecks; ++i) {
          const std::string name = std::to_string(i % 50);
          const auto began = std::chrono::steady_clock::now();
          flaw = flaw_of_verdict(filter.check_put(name, "1", {.user = name}));
          if (std::chrono::steady_clock::now() - began > kSlow) ++slow_checks;
        }
      });
    }
    for (int round = 0; round < 100; ++round) {
      store.put(std::to_string(round), "value");
      if (round % 20 == 0) store.fail_next({StatusCode::NO_QUORUM, "the cluster has no quorum"});
      static_cast<void>(filter.limits());
    }
    for (std::thread& thread : threads) thread.join();
    report.expect(slow_checks <= 2 * kChecks,
                  "most calls of check_write took more than 1 ms, but it must not block");
    for (const std::string& flaw : flaws) {
      if (!flaw.empty()) return report.fail(flaw);
    }
  });
}

}  // namespace kvhost::conformance
