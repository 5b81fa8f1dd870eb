#include "workload.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <thread>
#include <vector>

namespace kvbench {
namespace {

using SteadyClock = std::chrono::steady_clock;

// Depends on the order. One multiplication: what the driver costs dilutes every ratio.
uint64_t hashed(uint64_t hash, uint64_t number) { return (hash + number) * 0x9e3779b97f4a7c15ULL; }

// Checks the cursor's row; what stands for it in a hash.
uint64_t checked_row(const Cursor& cursor, const DataSet& values) {
  const uint64_t number = values.number_of(cursor.key());
  const std::string_view value = cursor.value();
  if (!values.is_value_of(value, number)) give_up("a scanned value is wrong");
  return number + values.version_of(value);
}

// One thread's share of a run.
struct Worker {
  Database& database;
  const RunPlan& plan;
  const DataSet& values;
  uint32_t thread = 0;
  uint64_t first = 0;  // of its operations
  uint64_t last = 0;
  SteadyClock::time_point begun;
  const std::atomic<bool>* stop = nullptr;
  LatencyRecorder latencies{};
  uint64_t done = 0;  // keys
  uint64_t written = 0;
  uint64_t written_bytes = 0;
  uint64_t hash = 0;

  uint64_t now_ns() const {
    return static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::nanoseconds>(SteadyClock::now() - begun).count());
  }
  // Times one operation that moves `keys` keys.
  template <typename Operation>
  void timed(uint64_t keys, Operation operation) {
    const uint64_t start = now_ns();
    operation();
    const uint64_t end = now_ns();
    latencies.record(end, end - start);
    done += keys;
  }
  void put(const RecordKey& key, std::string_view value) {
    database.put(key.view(), value);
    ++written;
    written_bytes += key.view().size() + value.size();
  }
  void erase(const RecordKey& key) {
    database.erase(key.view());
    ++written;
    written_bytes += key.view().size();
  }
  void read_row(const Cursor& cursor) { hash = hashed(hash, checked_row(cursor, values)); }
  // Reads the row of `key` and up to `nexts` after it.
  void read_from(Cursor& cursor, const RecordKey& key, uint64_t nexts) {
    cursor.seek(key.view());
    if (!cursor.valid() || cursor.key() != key.view()) give_up("a seek did not find its key");
    read_row(cursor);
    for (; nexts > 0; --nexts) {
      cursor.next();
      if (!cursor.valid()) return;
      read_row(cursor);
    }
  }
};

class Checker final : public ValueVisitor {
 public:
  Checker(const DataSet& values, std::vector<uint64_t> numbers)
      : values_(values), numbers_(std::move(numbers)) {}
  explicit Checker(const DataSet& values) : values_(values), numbers_(1) {}
  void expect(uint64_t number) { numbers_[0] = number; }
  void visit(std::size_t index, std::string_view value) override {
    if (!values_.is_value_of(value, numbers_[index])) give_up("a value is not what was written");
    ++seen_;
    versions_ += values_.version_of(value);
  }
  uint64_t seen() const { return seen_; }
  uint64_t sum_of_versions() const { return versions_; }

 private:
  const DataSet& values_;
  std::vector<uint64_t> numbers_;
  uint64_t seen_ = 0;
  uint64_t versions_ = 0;
};

void fill(Worker& work, bool is_sequential) {
  std::string value;
  for (uint64_t i = work.first; i < work.last; ++i) {
    const uint64_t number = work.values.number(i, is_sequential);
    work.values.make(number, 1, value);
    const RecordKey key = work.values.key(number);
    work.timed(1, [&] { work.put(key, value); });
  }
}

void overwrite(Worker& work, bool is_zipfian) {
  Chooser chooser(work.plan.keys, is_zipfian, work.plan.seed * 1000 + work.thread);
  std::string value;
  for (uint64_t i = work.first; i < work.last; ++i) {
    const uint64_t number = work.values.number(chooser.next());
    work.values.make(number, i + 2, value);
    const RecordKey key = work.values.key(number);
    work.timed(1, [&] { work.put(key, value); });
  }
}

void read_random(Worker& work, bool is_zipfian) {
  Chooser chooser(work.plan.keys, is_zipfian, work.plan.seed * 1000 + work.thread);
  Checker checker(work.values);
  for (uint64_t i = work.first; i < work.last; ++i) {
    const uint64_t number = work.values.number(chooser.next());
    const RecordKey key = work.values.key(number);
    checker.expect(number);
    work.timed(1, [&] {
      if (!work.database.get(key.view(), checker)) give_up("a key is missing");
    });
  }
}

void read_missing(Worker& work) {
  Chooser chooser(work.plan.keys, false, work.plan.seed * 1000 + work.thread);
  Checker checker(work.values);
  for (uint64_t i = work.first; i < work.last; ++i) {
    // Beside a key that is there, so that fences alone do not answer.
    const RecordKey key = work.values.key(work.values.missing_number(chooser.next()));
    work.timed(1, [&] { work.database.get(key.view(), checker); });
  }
  if (checker.seen() != 0) give_up("found a key that was never written");
}

void multi_get(Worker& work) {
  constexpr std::size_t kBatch = 32;
  Chooser chooser(work.plan.keys, false, work.plan.seed * 1000 + work.thread);
  for (uint64_t i = work.first; i < work.last; i += kBatch) {
    std::vector<uint64_t> numbers;
    std::vector<RecordKey> keys;
    std::vector<std::string_view> views;
    for (std::size_t k = 0; k < kBatch; ++k) numbers.push_back(work.values.number(chooser.next()));
    for (const uint64_t number : numbers) keys.push_back(work.values.key(number));
    for (const RecordKey& key : keys) views.push_back(key.view());
    Checker checker(work.values, numbers);
    work.timed(kBatch, [&] { work.database.multi_get(views, checker); });
    if (checker.seen() != kBatch) give_up("a key is missing");
  }
}

void scan_all(Worker& work, bool is_reverse) {
  const auto cursor = work.database.cursor();
  uint64_t rows = 0;
  is_reverse ? cursor->seek_to_last() : cursor->seek_to_first();
  while (cursor->valid()) {
    work.read_row(*cursor);
    ++rows;
    if (rows % 256 == 0) work.latencies.count_window(work.now_ns(), 256);
    is_reverse ? cursor->prev() : cursor->next();
  }
  work.done = rows;
  if (rows != live_keys(work.plan)) give_up("a scan returned the wrong number of rows");
}

void seek_random(Worker& work, uint64_t nexts, bool reuse) {
  Chooser chooser(work.plan.keys, false, work.plan.seed * 1000 + work.thread);
  auto cursor = work.database.cursor();
  for (uint64_t i = work.first; i < work.last; ++i) {
    const uint64_t number = work.values.number(chooser.next());
    const RecordKey key = work.values.key(number);
    work.timed(1, [&] {
      if (!reuse) cursor = work.database.cursor();
      work.read_from(*cursor, key, nexts);
    });
  }
}

// The first thread reads, the others write until it is done.
void read_while_writing(Worker& work) {
  if (work.thread != 0) {
    Chooser chooser(work.plan.keys, false, work.plan.seed * 1000 + work.thread);
    std::string value;
    for (uint64_t i = 0; !work.stop->load(std::memory_order_relaxed); ++i) {
      const uint64_t number = work.values.number(chooser.next());
      work.values.make(number, i + 2, value);
      work.put(work.values.key(number), value);
    }
    return;
  }
  read_random(work, false);
}

void erase_random(Worker& work) {
  for (uint64_t i = work.first; i < work.last; ++i) {
    const RecordKey key = work.values.key(work.values.number(i));
    work.timed(1, [&] { work.erase(key); });
  }
}

// Appends an item, reads the oldest one and deletes that. A hundred items are waiting.
void serve_queue(Worker& work) {
  constexpr uint64_t kWaiting = 100;
  const auto item = [](uint64_t number) {
    return RecordKey().add("~queue/").add_digits(number, 12);
  };
  std::string value;
  for (uint64_t i = work.first; i < work.last + kWaiting; ++i) {
    work.values.make(i, 1, value);
    work.put(item(i), value);
    if (i < kWaiting) continue;
    work.timed(1, [&] {
      const auto cursor = work.database.cursor();
      cursor->seek("~queue/");
      if (!cursor->valid() || cursor->key() != item(i - kWaiting).view())
        give_up("the queue has the wrong head");
    });
    work.erase(item(i - kWaiting));
  }
  for (uint64_t i = 0; i < kWaiting; ++i) work.erase(item(work.last + i));
}

// YCSB's core workloads: shares of reads, updates, inserts, scans and read-modify-writes.
struct Mix {
  int read, update, insert, scan, modify;
  bool prefers_latest = false;
};

void ycsb(Worker& work, Mix mix) {
  Chooser chooser(work.plan.keys, true, work.plan.seed * 1000 + work.thread);
  Checker checker(work.values);
  std::string value;
  const uint64_t first_insert = work.plan.keys + work.first;
  uint64_t inserted = 0;
  const auto by_age = [&](uint64_t age) {
    return (age < inserted ? first_insert : work.plan.keys) + inserted - 1 - age;
  };
  for (uint64_t i = work.first; i < work.last; ++i) {
    const int dice = static_cast<int>(chooser.raw() % 100);
    const uint64_t number =
        work.values.number(mix.prefers_latest ? by_age(chooser.rank()) : chooser.next());
    const RecordKey key = work.values.key(number);
    checker.expect(number);
    const auto read = [&] {
      if (!work.database.get(key.view(), checker)) give_up("a key is missing");
    };
    const auto update = [&] {
      work.values.make(number, i + 2, value);
      work.put(key, value);
    };
    if (dice < mix.read) {
      work.timed(1, read);
    } else if (dice < mix.read + mix.update) {
      work.timed(1, update);
    } else if (dice < mix.read + mix.update + mix.insert) {
      const uint64_t fresh = work.values.number(first_insert + inserted++);
      work.values.make(fresh, 1, value);
      work.timed(1, [&] { work.put(work.values.key(fresh), value); });
    } else if (dice < mix.read + mix.update + mix.insert + mix.scan) {
      const uint64_t nexts = chooser.raw() % 100;
      work.timed(1, [&] { work.read_from(*work.database.cursor(), key, nexts); });
    } else {
      work.timed(1, [&] {
        read();
        update();
      });
    }
  }
  work.hash += checker.sum_of_versions();
}

enum class Kind { kReads, kWrites, kWritesAndSettles };

struct Workload {
  std::function<void(Worker&)> body;
  Kind kind = Kind::kReads;
  // Operations for a data set of `keys`.
  double operations_per_key = 1;
};

template <typename Body, typename... Arguments>
std::function<void(Worker&)> with(Body body, Arguments... arguments) {
  return [=](Worker& work) { body(work, arguments...); };
}

const std::map<std::string, Workload>& workloads() {
  using enum Kind;
  static const std::map<std::string, Workload> table = {
      {"fillseq", {with(fill, true), kWrites}},
      {"fillrandom", {with(fill, false), kWrites}},
      {"fillsustained", {with(fill, false), kWritesAndSettles}},
      {"fillsync", {with(fill, false), kWrites, 0.01}},
      {"overwrite", {with(overwrite, false), kWritesAndSettles}},
      {"overwritezipf", {with(overwrite, true), kWritesAndSettles}},
      {"readrandom", {with(read_random, false)}},
      {"readzipf", {with(read_random, true)}},
      {"readmissing", {read_missing}},
      {"multiget", {multi_get}},
      {"readseq", {with(scan_all, false)}},
      {"readreverse", {with(scan_all, true)}},
      {"seek", {with(seek_random, 0U, false), kReads, 0.25}},
      {"seek10", {with(seek_random, 10U, false), kReads, 0.25}},
      {"seek20", {with(seek_random, 20U, false), kReads, 0.25}},
      {"seek100", {with(seek_random, 100U, false), kReads, 0.05}},
      {"seekreuse", {with(seek_random, 0U, true), kReads, 0.25}},
      {"seekreuse10", {with(seek_random, 10U, true), kReads, 0.25}},
      {"seekreuse100", {with(seek_random, 100U, true), kReads, 0.05}},
      {"readwhilewriting", {read_while_writing, kWrites, 0.5}},
      {"scandeleted", {with(scan_all, false), kWrites}},
      {"queue", {serve_queue, kWrites, 0.01}},
      {"deleterandom", {erase_random, kWritesAndSettles, 0.5}},
      {"ycsba", {with(ycsb, Mix{50, 50, 0, 0, 0}), kWrites, 0.5}},
      {"ycsbb", {with(ycsb, Mix{95, 5, 0, 0, 0}), kWrites, 0.5}},
      {"ycsbc", {with(ycsb, Mix{100, 0, 0, 0, 0}), kReads, 0.5}},
      {"ycsbd", {with(ycsb, Mix{95, 0, 5, 0, 0, true}), kWrites, 0.5}},
      {"ycsbe", {with(ycsb, Mix{0, 0, 5, 95, 0}), kWrites, 0.05}},
      {"ycsbf", {with(ycsb, Mix{50, 0, 0, 0, 50}), kWrites, 0.5}},
  };
  return table;
}

}  // namespace

bool is_known(const std::string& workload) { return workloads().count(workload) != 0; }
bool starts_empty(const std::string& workload) { return workload.starts_with("fill"); }
bool counts_settling(const std::string& workload) {
  return workloads().at(workload).kind == Kind::kWritesAndSettles;
}

uint32_t writers(const RunPlan& plan) {
  if (workloads().at(plan.workload).kind == Kind::kReads) return 0;
  return plan.workload == "readwhilewriting" ? plan.threads - 1 : plan.threads;
}

// Half of the keys are deleted, spread over all of them, so that a scan meets the gaps everywhere.
uint64_t live_keys(const RunPlan& plan) {
  const bool deletes = plan.workload == "scandeleted" || plan.workload == "deleterandom";
  return deletes ? plan.keys - plan.keys / 2 : plan.keys;
}

void load(Database& database, const RunPlan& plan) {
  const DataSet values(plan.data, plan.value_bytes);
  std::string value;
  for (uint64_t i = 0; i < plan.keys; ++i) {
    const uint64_t number = values.number(i);
    values.make(number, 1, value);
    database.put(values.key(number).view(), value);
  }
  database.settle();
}

void warm_up(Database& database, const RunPlan& plan) {
  const DataSet values(plan.data, plan.value_bytes);
  const auto cursor = database.cursor();
  uint64_t rows = 0;
  for (cursor->seek_to_first(); cursor->valid(); cursor->next(), ++rows) {
    checked_row(*cursor, values);
  }
  if (rows != plan.keys) give_up("a loaded key is missing");
}

void prepare(Database& database, const RunPlan& plan) {
  if (plan.workload != "scandeleted") return;
  const DataSet values(plan.data, plan.value_bytes);
  for (uint64_t i = 0; i < plan.keys / 2; ++i) database.erase(values.key(values.number(i)).view());
}

RunOutcome run(Database& database, const RunPlan& plan) {
  const Workload& workload = workloads().at(plan.workload);
  const DataSet values(plan.data, plan.value_bytes, plan.checks_values);
  const uint64_t total =
      plan.operations != 0
          ? plan.operations
          : std::max<uint64_t>(1, static_cast<uint64_t>(static_cast<double>(plan.keys) *
                                                        workload.operations_per_key));
  std::atomic<bool> stop{false};
  const auto begun = SteadyClock::now();
  std::vector<Worker> workers;
  for (uint32_t t = 0; t < plan.threads; ++t) {
    workers.push_back({database, plan, values, t, total * t / plan.threads,
                       total * (t + 1) / plan.threads, begun, &stop});
  }
  if (plan.workload == "readwhilewriting") workers[0].last = total;
  std::vector<std::thread> threads;
  for (auto& worker : workers) threads.emplace_back([&] { workload.body(worker); });
  threads[0].join();
  stop = true;
  for (std::size_t t = 1; t < threads.size(); ++t) threads[t].join();

  const auto seconds = [&] {
    return std::chrono::duration<double>(SteadyClock::now() - begun).count();
  };
  RunOutcome outcome;
  outcome.burst_seconds = seconds();
  if (counts_settling(plan.workload)) database.settle();
  outcome.seconds = seconds();
  for (const auto& worker : workers) {
    outcome.operations += worker.done;
    outcome.written += worker.written;
    outcome.written_bytes += worker.written_bytes;
    outcome.latencies.merge(worker.latencies);
    outcome.scan_hash += worker.hash;
  }
  return outcome;
}

uint64_t content_hash(Database& database, const RunPlan& plan) {
  // Which version of a key is the last then depends on how fast each thread was.
  const bool threads_race = plan.threads > 1 && !starts_empty(plan.workload);
  const DataSet values(plan.data, plan.value_bytes);
  const auto cursor = database.cursor();
  uint64_t hash = 0;
  for (cursor->seek_to_first(); cursor->valid(); cursor->next()) {
    const uint64_t row = checked_row(*cursor, values);
    hash = hashed(hash, threads_race ? values.number_of(cursor->key()) : row);
  }
  return hash;
}

}  // namespace kvbench
