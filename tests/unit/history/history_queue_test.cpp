// What writers and flushes do when the history's thread makes no progress.
#include "history/history_queue.hpp"

#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <thread>

#include "format/log_batch.hpp"

namespace kvhost::engine {
namespace {

using std::chrono::milliseconds;

void append_put(HistoryQueue& queue, uint64_t version) {
  std::string bytes;
  LogBatchEncoder encoder(bytes);
  encoder.begin();
  encoder.put(0, "key", std::string(600, 'v'), 0);
  encoder.finish(version, 1000 + version);
  const std::string_view batch = bytes;
  queue.append({&batch, 1});
}

}  // namespace

TEST_CASE("history queue: writers wait for a full queue, and then it records a gap") {
  HistoryQueue queue(1000, milliseconds(3));
  for (uint64_t version = 1; version <= 3; ++version) append_put(queue, version);
  CHECK_FALSE(queue.wait_for_space(milliseconds(1)));
  while (!queue.wait_for_space(milliseconds(1))) continue;
  CHECK_FALSE(queue.wait_until_synced());
  append_put(queue, 4);
  append_put(queue, 5);
  const HistoryQueue::Work work = queue.take();
  REQUIRE(work.gap.has_value());
  CHECK(work.gap->version == 4);
  CHECK(work.gap->time_ms == 1004);
  REQUIRE(work.pages.size() == 1);
  CHECK(work.pages[0].size() < 1000);
}

TEST_CASE("history queue: a flush waits for a round that began after its request") {
  HistoryQueue queue(1000, std::chrono::hours(1));
  const auto earlier = queue.begin_round(milliseconds(0));
  bool is_synced = false;
  std::thread flush([&] { is_synced = queue.wait_until_synced(); });
  queue.end_round(*earlier);
  CHECK_FALSE(earlier->must_sync);
  for (bool has_synced = false; !has_synced;) {
    const auto round = queue.begin_round(milliseconds(10));
    has_synced = round->must_sync;
    queue.end_round(*round);
  }
  flush.join();
  CHECK(is_synced);
}

TEST_CASE("history queue: work that cannot be written becomes a gap") {
  HistoryQueue queue(1000, milliseconds(3));
  append_put(queue, 1);
  append_put(queue, 2);
  queue.lose(queue.take());
  CHECK(queue.has_space());
  CHECK(queue.take().gap.value_or(HistoryQueue::Gap()).version == 2);
}

}  // namespace kvhost::engine
