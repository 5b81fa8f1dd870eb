// Writes and scans whose keys are on a disk that has stalled.
#include <map>
#include <random>
#include <string>
#include <vector>

#include "unit/engine/slow_disk.hpp"
#include "unit/store/store_fixture.hpp"

namespace kvhost::host::testing {
namespace {

// Each key has the value "1" and a block of its own, which is in no cache.
struct ColdNode {
  static constexpr int kKeys = 100;
  static constexpr uint32_t kSlots = 2;
  static constexpr uint32_t kWaitingThreads = 8;

  ColdNode() {
    engine::WriteBatch load;
    for (int i = 0; i < kKeys; ++i) {
      load.put(0, key(i), "1");
      load.put(0, key(i) + "/filler", std::string(5000, 'f'));
    }
    REQUIRE(node.engine->write({}, load).has_value());
    REQUIRE(node.engine->flush().is_ok());
    REQUIRE(node.engine->get({}, 0, key(kKeys - 1)).has_value());
    disk.drop_caches();
    disk.set_stalled(true);
    node.engine->writes_at_once = true;
  }
  ~ColdNode() { disk.set_stalled(false); }
  ColdNode(const ColdNode&) = delete;
  ColdNode& operator=(const ColdNode&) = delete;

  static std::string key(int number) { return "key" + std::to_string(100 + number); }
  Call client(uint64_t flags = KVH_SESSION_OWN_ORDER) const {
    Call call = node.call();
    call.session = *node.store().open_session("test", "elsewhere", nullptr, flags);
    return call;
  }
  AnswerPtr increment(const Call& call, const std::string& name) const {
    WriteRequest request;
    request.increment(name, 1);
    return node.start_write(call, request);
  }
  AnswerPtr put(const Call& call, const std::string& name, std::string_view value = "v") const {
    return node.start_write(call, put_request(name, value));
  }
  // Makes the calls as one turn of an event loop, or each by itself.
  template <typename Calls>
  void turn(bool is_grouped, const Calls& calls) const {
    if (is_grouped) node.store().begin_group();
    calls();
    if (is_grouped) node.store().submit_group();
  }
  uint64_t version(const AnswerPtr& answer) const {
    REQUIRE(node.finished(answer).status.is_ok());
    return answer->reply.version;
  }

  engine::testing::SlowDisk disk;
  StoreFixture node{{}, nullptr, false, &disk, {kSlots, 128, kWaitingThreads}};
};

}  // namespace

TEST_CASE("cold writes: another client's write does not wait for the read") {
  ColdNode cold;
  const std::string key = ColdNode::key(5);
  WriteRequest request;
  const int kind = GENERATE(range(0, 5));
  CAPTURE(kind);
  if (kind == 0) request.require_value(key, "1");
  if (kind == 0) request.put("other", "2");
  if (kind == 1) request.increment(key, 1);
  if (kind == 2) request.expire(key, 60'000);
  if (kind == 3) request.erase(key, KVH_OP_WANT_EXISTED);
  if (kind == 4) request.put(key, "2", 0, KVH_OP_KEEP_TTL);
  const Call other = cold.client();
  AnswerPtr before;
  AnswerPtr slow;
  AnswerPtr after;
  cold.turn(GENERATE(false, true), [&] {
    before = cold.put(other, "before");
    slow = cold.node.start_write(cold.node.call(), request);
    after = cold.put(other, "after");
  });
  REQUIRE(cold.disk.has_stalled(1));
  CHECK(cold.version(before) < cold.version(after));
  CHECK(slow->completions.value() == 0);
  cold.disk.set_stalled(false);
  CHECK(cold.version(slow) > cold.version(after));
}

TEST_CASE("cold writes: the writes of one client, and those on one key, keep their order") {
  ColdNode cold;
  const Call second = cold.client();
  std::vector<AnswerPtr> line;
  cold.turn(GENERATE(false, true), [&] {
    line.push_back(cold.increment(cold.node.call(), ColdNode::key(5)));
    line.push_back(cold.put(cold.node.call(), "same client"));
    line.push_back(cold.put(second, "same client"));
    line.push_back(cold.put(second, ColdNode::key(5), "7"));
    line.push_back(cold.increment(cold.client(), ColdNode::key(5)));
    WriteRequest range;
    range.erase_range("same", "samf");
    line.push_back(cold.node.start_write(cold.client(), range));
    line.push_back(cold.put(cold.client(), "same range"));
  });
  REQUIRE(cold.disk.has_stalled(1));
  for (const AnswerPtr& answer : line) CHECK(answer->completions.value() == 0);
  cold.disk.set_stalled(false);
  for (std::size_t i = 1; i < line.size(); ++i) {
    CHECK(cold.version(line[i - 1]) < cold.version(line[i]));
  }
  CHECK(cold.node.get(ColdNode::key(5)) == "8");
  CHECK(cold.node.get("same client") == "(absent)");
  CHECK(cold.node.get("same range") == "v");
}

TEST_CASE("cold writes: sessions without their own order keep the order of all their calls") {
  ColdNode cold;
  const Call first = cold.client(0);
  const Call second = cold.client(0);
  AnswerPtr data;
  AnswerPtr marker;
  cold.turn(GENERATE(false, true), [&] {
    data = cold.increment(first, ColdNode::key(5));
    marker = cold.put(second, "marker");
  });
  REQUIRE(cold.disk.has_stalled(1));
  cold.disk.set_stalled(false);
  CHECK(cold.version(data) < cold.version(marker));
}

TEST_CASE("cold writes: a write does not wait for a thread of the read pool") {
  Counter go_on;
  ColdNode cold;
  for (uint32_t i = 0; i < ColdNode::kSlots; ++i) {
    REQUIRE(cold.node.executor.post(KVH_LANE_READ, [&] { go_on.wait_for(1); }).is_ok());
  }
  const AnswerPtr slow = cold.increment(cold.client(), ColdNode::key(5));
  CHECK(cold.disk.has_stalled(1));
  cold.disk.set_stalled(false);
  CHECK(cold.node.finished(slow).status.is_ok());
  go_on.add();
}

TEST_CASE("cold writes: a pipeline behind a held write still shares its batch") {
  ColdNode cold;
  const Call other = cold.client();
  const uint64_t batches = cold.node.engine->statistics().batches;
  AnswerPtr last;
  AnswerPtr unrelated;
  cold.turn(true, [&] {
    cold.increment(cold.node.call(), ColdNode::key(5));
    for (int i = 0; i < 100; ++i) last = cold.put(cold.node.call(), std::to_string(i));
    unrelated = cold.put(other, "unrelated");
  });
  const uint64_t unrelated_version = cold.version(unrelated);
  cold.disk.set_stalled(false);
  CHECK(cold.version(last) > unrelated_version);
  CHECK(cold.node.engine->statistics().batches == batches + 2);
}

TEST_CASE("cold writes: a held write with very many keys keeps its place among all writes") {
  ColdNode cold;
  std::vector<std::string> keys(40'000);
  WriteRequest many;
  many.require_present(keys.emplace_back(ColdNode::key(5)));
  for (std::size_t i = 0; i + 1 < keys.size(); ++i) many.put(keys[i] = std::to_string(i), "");
  const AnswerPtr first = cold.node.start_write(cold.client(), many);
  const AnswerPtr second = cold.put(cold.client(), "7");
  REQUIRE(cold.disk.has_stalled(1));
  cold.disk.set_stalled(false);
  CHECK(cold.version(first) < cold.version(second));
}

TEST_CASE("cold writes: random pipelines end as if they ran in the order of their calls") {
  std::mt19937 random(GENERATE(range(0U, 10U)));
  ColdNode cold;
  const std::vector<Call> clients{cold.client(), cold.client(), cold.client(), cold.client()};
  std::map<std::string, int64_t> model;
  for (int i = 0; i < ColdNode::kKeys; ++i) model[ColdNode::key(i)] = 1;
  std::map<uint64_t, std::vector<AnswerPtr>> by_client;
  for (int round = 0; round < 40; ++round) {
    if (round == 20) cold.disk.set_stalled(false);
    cold.turn(random() % 2 == 0, [&] {
      for (int i = 0; i < 10; ++i) {
        const Call& call = clients[random() % clients.size()];
        const std::string key = ColdNode::key(static_cast<int>(random() % ColdNode::kKeys));
        const std::string end = key + '!';
        const std::string old = std::to_string(model[key]);
        WriteRequest request;
        const auto choice = random() % 20;
        if (choice == 0) {
          request.erase_range(key, end);
          model[key] = 0;
        } else if (choice < 8) {
          request.put(key, "100");
          model[key] = 100;
        } else {
          if (choice < 12 && model[key] != 0) request.require_value(key, old);
          request.increment(key, 1);
          ++model[key];
        }
        by_client[call.session].push_back(cold.node.start_write(call, request));
      }
    });
  }
  for (const auto& [session, answers] : by_client) {
    for (std::size_t i = 1; i < answers.size(); ++i) {
      REQUIRE(cold.version(answers[i - 1]) < cold.version(answers[i]));
    }
  }
  for (const auto& [key, number] : model) {
    CHECK(cold.node.get(key) == (number == 0 ? "(absent)" : std::to_string(number)));
  }
}

TEST_CASE("cold writes: writes and scans wait for the disk beyond the pool's slots") {
  ColdNode cold;
  const bool scans = GENERATE(false, true);
  std::vector<AnswerPtr> answers;
  for (int i = 0; i < 30; ++i) {
    const Call call = cold.client();
    const std::string key = ColdNode::key(3 * i);
    if (!scans) {
      answers.push_back(cold.increment(call, key));
      continue;
    }
    RangeRequest range;
    range.start = key;
    answers.push_back(cold.node.start_page(call, *cold.node.store().open_cursor(call, range), 1));
  }
  const LaneSettings prefetch = ExecutorSettings().prefetch;
  const uint64_t threads = scans ? ColdNode::kSlots + ColdNode::kWaitingThreads
                                 : prefetch.threads + prefetch.waiting_threads;
  CHECK(cold.disk.has_stalled(threads));
  CHECK(cold.node.executor.queued(scans ? KVH_LANE_READ : kLanePrefetch) == 30 - threads);
  cold.disk.set_stalled(false);
  for (const AnswerPtr& answer : answers) CHECK(cold.node.finished(answer).status.is_ok());
}

TEST_CASE("cold writes: a get starts its read before it waits for a thread") {
  ColdNode cold;
  std::vector<AnswerPtr> answers;
  answers.reserve(30);
  for (int i = 0; i < 30; ++i) {
    answers.push_back(cold.node.start_read(cold.client(), {ColdNode::key(3 * i)}));
  }
  CHECK(cold.disk.hints() == answers.size());
  cold.disk.set_stalled(false);
  for (const AnswerPtr& answer : answers)
    CHECK(cold.node.finished(answer).rows.at(0).second == "1");
}

TEST_CASE("cold writes: a short page asks the disk once for all its blocks") {
  ColdNode cold;
  cold.disk.set_stalled(false);
  RangeRequest range;
  const std::string start = ColdNode::key(GENERATE(5, 50));
  range.start = start;
  const Call call = cold.client();
  const auto cursor = cold.node.store().open_cursor(call, range);
  CHECK(cold.node.finished(cold.node.start_page(call, *cursor, 6)).rows.size() == 6);
  CHECK(cold.disk.hints() == 1);
  CHECK(cold.disk.waits() == 0);
}

TEST_CASE("cold writes: a scan that holds much memory keeps its slot while it waits") {
  ColdNode cold;
  cold.node.put("big", std::string(200 << 10, 'b'));
  cold.node.put("big2", "v");
  // A seek reads the table's first block, so the scans wait only after their first rows.
  cold.disk.set_stalled(false);
  REQUIRE(cold.node.get(ColdNode::key(0)) == "1");
  cold.disk.set_stalled(true);
  std::vector<AnswerPtr> answers;
  for (int i = 0; i < 6; ++i) {
    const Call call = cold.client();
    answers.push_back(cold.node.start_page(call, *cold.node.store().open_cursor(call, {}), 20));
  }
  CHECK(cold.disk.has_stalled(ColdNode::kSlots));
  CHECK(cold.node.executor.queued(KVH_LANE_READ) == answers.size() - ColdNode::kSlots);
  cold.disk.set_stalled(false);
  for (const AnswerPtr& answer : answers) CHECK(cold.node.finished(answer).rows.size() == 20);
}

TEST_CASE("cold writes: a held write is not executed after its deadline") {
  ColdNode cold;
  Call hurried = cold.client();
  hurried.deadline_ns = monotonic_ns() + 200'000'000;
  const AnswerPtr late = cold.increment(hurried, ColdNode::key(5));
  CHECK_FALSE(cold.node.finished(late).status.is_ok());
  const AnswerPtr next = cold.increment(cold.client(), ColdNode::key(5));
  cold.disk.set_stalled(false);
  CHECK(cold.node.finished(next).status.is_ok());
  CHECK(cold.node.get(ColdNode::key(5)) == "2");
}

TEST_CASE("cold writes: a write whose deadline passes in the queue does not read the disk") {
  ColdNode cold;
  const LaneSettings prefetch = ExecutorSettings().prefetch;
  const int threads = static_cast<int>(prefetch.threads + prefetch.waiting_threads);
  for (int i = 0; i < threads; ++i) cold.increment(cold.client(), ColdNode::key(3 * i));
  REQUIRE(cold.disk.has_stalled(threads));
  const std::string key = ColdNode::key(3 * threads);
  Call hurried = cold.client();
  hurried.deadline_ns = monotonic_ns() + 200'000'000;
  CHECK_FALSE(cold.node.finished(cold.increment(hurried, key)).status.is_ok());
  const AnswerPtr next = cold.put(cold.client(), key);
  cold.disk.set_stalled(false);
  CHECK(cold.node.finished(next).status.is_ok());
  CHECK(cold.node.engine->prefetches == static_cast<uint64_t>(threads));
}

TEST_CASE("cold writes: the end of writes waits for those that are held") {
  ColdNode cold;
  const AnswerPtr slow = cold.increment(cold.client(), ColdNode::key(5));
  REQUIRE(cold.disk.has_stalled(1));
  std::thread disk([&] { cold.disk.set_stalled(false); });
  cold.node.facade->end_writes(std::chrono::steady_clock::now() + 10s);
  CHECK(cold.node.get(ColdNode::key(5)) == "2");
  disk.join();
  CHECK(cold.node.finished(slow).status.is_ok());
}

TEST_CASE("cold writes: plain puts are never probed, and cached keys only at a limited rate") {
  StoreFixture node;
  const auto pipeline = [&](const WriteRequest& request) {
    AnswerPtr last;
    node.store().begin_group();
    for (int i = 0; i < 5000; ++i) last = node.start_write(node.call(), request);
    node.store().submit_group();
    last->wait();
  };
  pipeline(put_request("counter", "0"));
  CHECK(node.engine->probes == 0);
  WriteRequest increment;
  increment.increment("counter", 1);
  const uint64_t began_ns = monotonic_ns();
  pipeline(increment);
  CHECK(node.engine->probes >= 1000);
  CHECK(node.engine->probes <= 1002 + (monotonic_ns() - began_ns) / 100'000);
}

}  // namespace kvhost::host::testing
