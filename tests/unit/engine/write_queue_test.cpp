// Who leads the writes: never two at a time.
#include "engine/write_queue.hpp"

#include <atomic>
#include <catch2/catch.hpp>
#include <string>
#include <thread>

#include "support/manual_clock.hpp"

using namespace kvhost;                   // NOLINT(*-build-using-namespace)
using namespace kvhost::engine;           // NOLINT(*-build-using-namespace)
using namespace kvhost::engine::testing;  // NOLINT(*-build-using-namespace)

namespace {

void submit(WriteQueue& queue, std::size_t bytes) {
  auto request = std::make_unique<WriteRequest>();
  request->owned_batch.assign(bytes, 'b');
  request->batch = request->owned_batch;
  request->done = [](const Result<WriteResult>&) {};
  REQUIRE(queue.submit(request).is_ok());
}

}  // namespace

TEST_CASE("a writer whose own batch is left for the next group leads no longer than that one") {
  ManualClock clock;
  WriteQueue queue(clock);
  // Fills the first group alone.
  submit(queue, WriteQueue::kMaxGroupBytes);
  WriteRequest mine;
  mine.batch = "mine";
  REQUIRE(queue.enter(mine) == WriteQueue::Turn::kLead);

  // A thread without a request, as a flush is, waits for the lead meanwhile.
  std::atomic<int> leaders{0};
  std::atomic<int> most{0};
  const auto lead_for_a_while = [&] {
    most = std::max(most.load(), ++leaders);
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    --leaders;
  };
  std::thread outsider([&] {
    queue.lead();
    lead_for_a_while();
    queue.give_up_lead();
  });
  std::this_thread::sleep_for(std::chrono::milliseconds(50));

  const WriteGroup others = queue.take();
  REQUIRE(others.front() != &mine);
  queue.finish(others);
  REQUIRE(queue.wait_again(mine) == WriteQueue::Turn::kLead);
  lead_for_a_while();
  const WriteGroup own = queue.take();
  CHECK(own.front() == &mine);
  queue.finish(own);
  outsider.join();
  CHECK(most == 1);
  CHECK(queue.take_completions().size() == 1);
}

TEST_CASE("the commit thread sleeps until its group is as large as the last one") {
  ManualClock clock;
  WriteQueue queue(clock);
  const auto commit = [&](std::chrono::microseconds longest) {
    queue.gather_asleep(longest);
    queue.finish(queue.take());
    return queue.take_completions().size();
  };
  for (int i = 0; i < 3; ++i) submit(queue, 10);
  REQUIRE(queue.wait_for_async_turn());
  CHECK(commit(std::chrono::hours(1)) == 3);

  submit(queue, 10);
  REQUIRE(queue.wait_for_async_turn());
  std::size_t gathered = 0;
  std::thread committing([&] { gathered = commit(std::chrono::hours(1)); });
  for (int i = 0; i < 2; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    submit(queue, 10);
  }
  committing.join();
  CHECK(gathered == 3);

  // Nothing further arrives.
  submit(queue, 10);
  REQUIRE(queue.wait_for_async_turn());
  CHECK(commit(std::chrono::microseconds(100)) == 1);
}

TEST_CASE("whoever leads after a crowd waits for it, but not for ever") {
  // Time stands still for the engine.
  ManualClock clock;
  WriteQueue queue(clock);
  for (int i = 0; i < 3; ++i) submit(queue, 10);
  queue.lead();
  queue.finish(queue.take());
  WriteRequest last;
  last.batch = "last";
  REQUIRE(queue.enter(last) == WriteQueue::Turn::kLead);
  queue.gather(std::chrono::microseconds(100));
  const WriteGroup group = queue.take();
  CHECK(group.front() == &last);
  queue.finish(group);
  CHECK(queue.take_completions().size() == 3);

  // Who comes meanwhile is in the group.
  queue.lead();
  std::thread late([&] { submit(queue, 10); });
  queue.gather(std::chrono::seconds(20));
  late.join();
  const WriteGroup gathered = queue.take();
  CHECK_FALSE(gathered.empty());
  queue.finish(gathered);
}
