#include <catch2/catch.hpp>

#include "unit/store/history_store.hpp"

namespace kvhost::host::testing {

TEST_CASE("watch progress: a mark is not older than what the watch has already reported") {
  HistoryStore node;
  REQUIRE(node.write(node.call(), put_request("a", "v")).first.is_ok());
  const uint64_t first = node.engine->last_sequence();
  REQUIRE(node.write(node.call(), put_request("b", "v")).first.is_ok());
  const uint64_t second = node.engine->last_sequence();
  // For a moment during each commit, readers see a batch that the history has not announced.
  node.history.publish(first);

  const uint64_t from = GENERATE_COPY(uint64_t{0}, second);
  std::promise<uint64_t> mark;
  bool has_mark = false;
  Watch watch(node.store(), [&](std::span<const EventView> events) {
    for (const EventView& event : events) {
      if (event.type == EventType::kProgress && !std::exchange(has_mark, true)) {
        mark.set_value(event.version);
      }
    }
  });
  std::future<uint64_t> reported = mark.get_future();
  REQUIRE(watch.open(node.call(), {{}, from}).is_ok());
  watch.request_progress();
  REQUIRE(reported.wait_for(60s) == std::future_status::ready);
  CHECK(reported.get() == second);
}

}  // namespace kvhost::host::testing
