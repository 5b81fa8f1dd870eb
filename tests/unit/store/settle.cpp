// The command "settle". Each test holds up one kind of background work.
#include <array>
#include <atomic>
#include <string>
#include <thread>

#include "base/mutex.hpp"
#include "kvhost/engine/replaceable_engine.hpp"
#include "support/intercepting_file_system.hpp"
#include "unit/store/quiet_node.hpp"
#include "unit/store/store_fixture.hpp"

namespace kvhost::host::testing {
namespace {

// Blocks or fails one kind of call on tables.
class TableGate final : public engine::testing::FileInterceptor {
 public:
  // The first `passing` calls of that kind are not blocked.
  void close(std::string_view kind, int passing = 0) {
    const engine::MutexLock lock(mutex_);
    kind_ = kind;
    passing_ = passing;
  }
  void open() {
    close("");
    changed_.notify_all();
  }
  // The blocked call and all later ones of its kind fail.
  void fail() {
    const engine::MutexLock lock(mutex_);
    fails_ = true;
    changed_.notify_all();
  }
  engine::testing::FileVerdict on_call(const engine::testing::FileCall& call) override {
    const engine::MutexLock lock(mutex_);
    if (call.kind != kind_ || call.path.find(".sst") == std::string::npos) return {};
    if (passing_-- > 0) return {};
    arrivals.add();
    while (!kind_.empty() && !fails_) changed_.wait(mutex_);
    if (fails_) return {{StatusCode::IO_ERROR, "the disk is broken"}};
    return {};
  }

  Counter arrivals;

 private:
  engine::Mutex mutex_;
  engine::CondVar changed_;
  std::string kind_ KVHOST_GUARDED_BY(mutex_);
  int passing_ KVHOST_GUARDED_BY(mutex_) = 0;
  bool fails_ KVHOST_GUARDED_BY(mutex_) = false;
};

class UnsettledNode final : public QuietNode {
 public:
  bool is_level_settled(int64_t /*since_ms*/) const override { return has_level; }
  bool flush_log() override { return has_written_log; }

  std::atomic<bool> has_level{true};
  std::atomic<bool> has_written_log{true};
};

class UnsettledStrategy final : public Ordering {
 public:
  const std::string& name() const override { return name_; }
  uint64_t traits() const override { return KVH_TRAIT_LINEARIZABLE; }
  void propose(const kvh_call& /*call*/, std::string_view /*batch*/, ProposalDone done) override {
    done(WriteOutcome::of(Status(StatusCode::INTERNAL, "settle must not write")));
  }
  void read_barrier(const kvh_call& /*call*/, BarrierDone done) override {
    const StatusCode code = barrier;
    done(code == StatusCode::OK ? Result<ReadBarrier>(ReadBarrier{}) : Status(code, "not now"));
  }
  void when_applied(uint64_t /*index*/, std::function<void()> then) override { then(); }
  ReplicaFacts facts() const override { return {.applied_index = 1}; }
  Result<engine::StateDigest> digest(uint64_t /*index*/, uint64_t /*now_ms*/) override {
    return engine::StateDigest{};
  }
  std::optional<std::string> leader_hint() const override { return std::nullopt; }
  std::string status() const override { return "{}"; }
  void command(const kvh_call& /*call*/, std::string_view /*name*/, std::string_view /*arguments*/,
               CommandDone /*done*/) override {}

  std::atomic<StatusCode> barrier{StatusCode::OK};

 private:
  const std::string name_ = "unsettled";
};

struct SettlingStore {
  SettlingStore() {
    engine::Options options;
    options.memory = 16 << 20;
    options.memtable_size = 64 << 10;
    options.wal_segment_size = 1 << 20;
    engine::Environment environment;
    environment.file_system = &files;
    auto opened = engine::ReplaceableEngine::open("/data", options, environment);
    REQUIRE(opened.has_value());
    database = std::move(*opened);
    fixture.facade->attach(*database, &strategy, &node.owners);
  }
  ~SettlingStore() { gate.open(); }
  SettlingStore(const SettlingStore&) = delete;
  SettlingStore& operator=(const SettlingStore&) = delete;

  void write(std::size_t value_bytes) const {
    engine::WriteBatch batch;
    batch.put(0, "a", std::string(value_bytes, 'v'));
    batch.put(0, "z", "v");
    REQUIRE(database->write({}, batch).has_value());
  }
  void begin_flush() {
    gate.close("create");
    write(100 << 10);
    write(1);
    gate.arrivals.wait_for(1);
  }
  // The built-in policy merges level 0 when it has kRuns runs.
  void flush_enough_for_a_merge() const {
    for (int run = 0; run < kRuns; ++run) {
      write(1);
      REQUIRE(database->flush().is_ok());
    }
  }
  AnswerPtr start(uint64_t deadline_ns = 0) const {
    auto answer = std::make_shared<Answer>();
    Call call = fixture.call();
    call.deadline_ns = deadline_ns;
    fixture.store().command(call, "settle", "", [answer](const Status& status, const std::string&) {
      answer->status = status;
      answer->completions.add();
    });
    return answer;
  }
  // A slow machine can only make this check miss a fault.
  AnswerPtr start_and_check_that_it_waits() const {
    AnswerPtr answer = start();
    std::this_thread::sleep_for(150ms);
    CHECK(answer->completions.value() == 0);
    return answer;
  }
  Status outcome(const AnswerPtr& answer) const { return fixture.finished(answer).status; }

  static constexpr int kRuns = 4;
  TableGate gate;
  engine::testing::CrashFileSystem disk;
  engine::testing::InterceptingFileSystem files{disk, gate};
  UnsettledNode node;
  UnsettledStrategy strategy;
  std::unique_ptr<engine::ReplaceableEngine> database;
  StoreFixture fixture;
};

}  // namespace

TEST_CASE("settle: it neither writes nor flushes, and takes no arguments") {
  const SettlingStore store;
  store.write(1);
  const uint64_t version = store.database->last_sequence();
  CHECK(store.outcome(store.start()).is_ok());
  CHECK(store.database->last_sequence() == version);
  CHECK(store.database->statistics().flushes == 0);
  CHECK(store.fixture.run_command("settle", R"({"x":1})")->status.code() ==
        StatusCode::INVALID_ARGUMENT);
}

TEST_CASE("settle: it waits for each kind of background work") {
  SettlingStore store;
  SECTION("the replication log") { store.strategy.barrier = StatusCode::NO_QUORUM; }
  SECTION("the feature level") { store.node.has_level = false; }
  SECTION("the node's log") { store.node.has_written_log = false; }
  SECTION("a flush") { store.begin_flush(); }
  SECTION("a compaction") {
    store.gate.close("create", SettlingStore::kRuns);
    store.flush_enough_for_a_merge();
  }
  SECTION("the deletion of a compaction's inputs") {
    store.gate.close("remove");
    store.flush_enough_for_a_merge();
  }
  const AnswerPtr answer = store.start_and_check_that_it_waits();
  store.strategy.barrier = StatusCode::OK;
  store.node.has_level = true;
  store.node.has_written_log = true;
  store.gate.open();
  CHECK(store.outcome(answer).is_ok());
}

TEST_CASE("settle: a deadline or a stop ends the wait and frees the thread") {
  SettlingStore store;
  const bool is_flushing = GENERATE(true, false);
  if (is_flushing) {
    store.begin_flush();
  } else {
    store.gate.close("create", SettlingStore::kRuns);
    store.flush_enough_for_a_merge();
  }
  // The lane has one thread, so a call gets this far only if the previous one has returned.
  for (int call = 0; call < 3; ++call) {
    REQUIRE(eventually([&] {
      const Status status = store.outcome(store.start(monotonic_ns() + 100'000'000));
      return status.code() == StatusCode::DEADLINE_EXCEEDED &&
             status.message().find("waiting for flushes, compactions") != std::string::npos;
    }));
  }
  const AnswerPtr answer = store.start_and_check_that_it_waits();
  store.fixture.facade->begin_drain();
  CHECK(store.outcome(answer).code() == StatusCode::DRAINING);
}

TEST_CASE("settle: waiting calls hold up no other command") {
  SettlingStore store;
  store.node.has_written_log = false;
  const std::array waiting = {store.start(), store.start(), store.start()};
  CHECK(store.fixture.run_command("scrub", "")->status.is_ok());
  store.node.has_written_log = true;
  for (const AnswerPtr& answer : waiting) CHECK(store.outcome(answer).is_ok());
}

TEST_CASE("settle: it reports an error that waiting cannot overcome") {
  SettlingStore store;
  SECTION("a background error") {
    store.begin_flush();
    store.gate.fail();
    REQUIRE(eventually([&] { return !store.database->background_error().is_ok(); }));
    CHECK_THAT(store.outcome(store.start()).message(),
               Catch::Matchers::Contains("cannot settle") &&
                   Catch::Matchers::Contains("the disk is broken"));
  }
  SECTION("a strategy that has failed") {
    store.strategy.barrier = StatusCode::PLUGIN_ERROR;
    CHECK(store.outcome(store.start()).code() == StatusCode::PLUGIN_ERROR);
  }
}

}  // namespace kvhost::host::testing
