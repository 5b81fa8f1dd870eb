// A store over an engine with a history and a clock that only the test moves, for leases and
// tracked spaces. Every call waits for its answer.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/lease.hpp"
#include "kvhost/tracking.hpp"
#include "kvhost/watch.hpp"
#include "support/manual_clock.hpp"
#include "unit/store/store_fixture.hpp"

namespace kvhost::host::testing {

class HistoryStore {
 public:
  HistoryStore() { open(); }
  ~HistoryStore() {
    facade->stop();
    executor.stop();
    timer.stop();
  }
  HistoryStore(const HistoryStore&) = delete;
  HistoryStore& operator=(const HistoryStore&) = delete;

  void restart() {
    facade.reset();
    engine.reset();
    open();
  }
  Store store() const { return facade->store(); }
  Tracking tracking() const { return *Tracking::from(store()); }
  Call call() const { return {session}; }
  Call tracked() const { return {.session = session, .is_tracked = true}; }

  // `start(done)` must call `done(Status, Value)`.
  template <typename Value, typename Start>
  static std::pair<Status, Value> await(const Start& start) {
    const auto answer = std::make_shared<std::promise<std::pair<Status, Value>>>();
    start([answer](Status status, Value value = {}) {
      answer->set_value({std::move(status), std::move(value)});
    });
    return answer->get_future().get();
  }
  std::pair<Status, WriteReply> write(const Call& how, const WriteRequest& request) const {
    return await<WriteReply>([&](auto done) { store().write(how, request, done); });
  }
  Status track(uint64_t from = 0) const {
    return await<int>([&](auto done) { tracking().track(call(), from, done); }).first;
  }
  // The entry has no key and no value, because those are borrowed.
  std::pair<Status, EntryView> read(const Call& how, std::string_view key) const {
    EntryView found;
    const auto keep = [&found](EntryView entry) {
      entry.key = entry.value = {};
      found = entry;
    };
    const Status status = await<int>([&](auto done) {
                            store().read(how, {&key, 1}, keep, done);
                          }).first;
    return {status, found};
  }
  bool has(std::string_view key) const { return read(call(), key).second.found; }

  // Lets the time pass, and then runs the expiry until nothing is due.
  void pass(uint64_t ms) {
    clock.advance_ms(ms);
    while (facade->run_expiry_round(clock.monotonic_ns() / 1'000'000)) {
    }
  }

  engine::testing::CrashFileSystem files;
  engine::testing::ManualClock clock;
  TimerService timer;
  ExecutorService executor{{{2, 64}, {1, 8}}};
  engine::ChangeHistory history{1 << 20};
  std::unique_ptr<engine::Engine> engine;
  std::unique_ptr<StoreFacade> facade;
  uint64_t session = 0;

 private:
  void open() {
    engine::Options options;
    options.memory = 32 << 20;
    options.memtable_size = options.wal_segment_size = 1 << 20;
    options.history_retention = 1h;
    engine::Environment environment;
    environment.file_system = &files;
    environment.clock = &clock;
    environment.history = &history;
    engine = engine::Engine::open("/data", options, environment).value();
    StoreSettings settings;
    settings.request_timeout = 100s;
    facade = std::make_unique<StoreFacade>(settings, timer, executor);
    facade->attach(*engine, nullptr, nullptr);
    facade->attach_history(history);
    facade->serve();
    session = *store().open_session("test", "nowhere");
    pass(0);
  }
};

// Collects the changes of a watch as text.
class EventLog {
 public:
  EventLog(const HistoryStore& node, const Call& call, const WatchRequest& request)
      : node_(node), watch_(node.store(), [this](auto events) { append(events); }) {
    opened = watch_.open(call, request);
  }

  // What has happened since the last call.
  std::string take() {
    const uint64_t newest = node_.tracking().last_revision();
    watch_.request_progress();
    std::unique_lock lock(mutex_);
    REQUIRE(changed_.wait_for(lock, 60s, [&] { return progress_ >= newest; }));
    return std::exchange(text_, {});
  }

  Status opened;

 private:
  void append(std::span<const EventView> events) {
    const std::lock_guard lock(mutex_);
    for (const EventView& event : events) {
      watch_.add_credit(event.cost());
      if (event.type == EventType::kProgress) progress_ = event.version;
      if (event.type >= EventType::kProgress) continue;
      text_ += (event.type == EventType::kPut ? "+" : "-") + std::string(event.key);
      if (event.facts.revision != 0) text_ += "@" + std::to_string(event.facts.revision);
      if (event.facts.changes != 0) text_ += "#" + std::to_string(event.facts.changes);
      if (event.previous_version != 0) text_ += "<" + std::string(event.previous_value);
      if (event.previous_facts.changes != 0) {
        text_ += "#" + std::to_string(event.previous_facts.changes);
      }
      text_ += event.is_last_of_batch ? " " : ",";
    }
    changed_.notify_all();
  }

  const HistoryStore& node_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string text_;
  uint64_t progress_ = 0;
  Watch watch_;
};

}  // namespace kvhost::host::testing
