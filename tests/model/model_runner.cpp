#include "model_runner.hpp"

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

#include "kvhost/engine/verify.hpp"
#include "model_draw.hpp"

namespace kvhost::engine::testing {

void ModelRunner::run(const std::vector<Step>& steps) {
  open();
  for (std::size_t i = 0; i < steps.size(); ++i) {
    try {
      play(steps[i]);
      if (i % 64 == 63) check_everything();
    } catch (const Difference& difference) {
      throw Difference{"step " + std::to_string(i) + " (" + name_of(steps[i].kind) + " " +
                       std::to_string(steps[i].seed) + "): " + difference.what};
    }
  }
  restart();
  check_everything();
  snapshots_.clear();
}

void ModelRunner::must(const Status& status, const char* what) {
  if (status.is_ok()) return;
  if (!is_dying_) throw Difference{std::string(what) + " failed: " + status.to_string()};
  if (!disk_.is_dead())
    throw Difference{std::string(what) + " failed early: " + status.to_string()};
  cut_power();
}

Status ModelRunner::again_after_fault(const std::function<Status()>& call) {
  const Status first = call();
  if (first.is_ok() || !had_fault_ || is_dying_) return first;
  resume();
  return call();
}

void ModelRunner::cut_power() {
  faults_.fail_everything();
  disk_.crash({highest_sequence_ % 2 == 0, highest_sequence_ + 1});
  after_crash(true);
}

void ModelRunner::open() {
  Environment environment;
  environment.file_system = &faults_;
  environment.clock = &clock_;
  auto opened = Engine::open("db", options_, environment);
  if (!opened) throw Difference{"open failed: " + opened.status().to_string()};
  engine_ = std::move(*opened);
  had_fault_ = had_short_call_ = false;
}

void ModelRunner::verify_files() {
  const auto report = verify_database(disk_, "db");
  if (!report) throw Difference{"verify failed: " + report.status().to_string()};
  if (!report->is_whole()) throw Difference{"damage: " + report->damage[0].problem};
}

void ModelRunner::restart() {
  snapshots_.clear();
  const uint64_t told_ms = engine_->now_ms();
  const Status closed = engine_->close();
  if (!closed && is_dying_) return cut_power();
  if (!closed && had_fault_) {
    disk_.kill_process();
    return after_crash(false);
  }
  if (!closed) throw Difference{"close failed: " + closed.to_string()};
  engine_.reset();
  promise_durable();
  // The end may come in what close() does last, which nothing durable depends on.
  if (disk_.is_dead()) return cut_power();
  // A machine that was to die later does not.
  disk_.set_crash_after(0);
  is_dying_ = false;
  verify_files();
  open();
  if (options_.wal_sync != WalSync::kOff && engine_->now_ms() < told_ms) {
    throw Difference{"time went back from " + std::to_string(told_ms) + " to " +
                     std::to_string(engine_->now_ms())};
  }
  check_everything();
}

void ModelRunner::promise_durable() { moments_.erase(moments_.begin(), moments_.end() - 1); }

bool ModelRunner::matches(const ModelState& state, uint64_t now_ms) {
  auto expected = state.records().begin();
  const auto skip_expired = [&] {
    while (expected != state.records().end() && !expected->second.is_live(now_ms)) ++expected;
  };
  skip_expired();
  for (const uint32_t space : kModelSpaces) {
    ReadOptions how;
    how.now_ms = now_ms;
    auto it = engine_->iterator(how, {space, "", std::nullopt});
    if (!it) throw Difference{"iterator failed: " + it.status().to_string()};
    for ((*it)->seek_to_first(); (*it)->valid(); (*it)->next()) {
      if (expected == state.records().end() || expected->first.first != space ||
          expected->first.second != (*it)->key() || expected->second.value != (*it)->value() ||
          expected->second.version != (*it)->version() ||
          expected->second.expires_at_ms != (*it)->expires_at_ms()) {
        return false;
      }
      ++expected;
      skip_expired();
    }
    if (!(*it)->status()) throw Difference{"scan failed: " + (*it)->status().to_string()};
  }
  return expected == state.records().end();
}

void ModelRunner::after_crash(bool power_was_cut) {
  snapshots_.clear();
  // Without a log a killed process loses as much as a power cut takes.
  const bool may_lose = power_was_cut || options_.wal_sync == WalSync::kOff;
  if (!may_lose) {
    const std::size_t certain = newest_is_doubtful_ ? 2 : 1;
    while (moments_.size() > certain) moments_.pop_front();
  }
  engine_.reset();
  faults_.heal();
  is_dying_ = false;
  verify_files();
  open();
  if (is_ordered) replay();
  const uint64_t now_ms = engine_->now_ms();
  const uint64_t promised = moments_.front().last_sequence;
  while (!moments_.empty() && !matches(moments_.back().state, now_ms)) moments_.pop_back();
  if (moments_.empty()) throw Difference{"after a crash the state is none that was promised"};
  // A lost write that was never acknowledged leaves its version to the next one.
  uint64_t& matched = moments_.back().last_sequence;
  matched = std::min(matched, engine_->last_sequence());
  past_.crash(promised, matched);
  promise_durable();
  newest_is_doubtful_ = false;
  const uint64_t sequence = engine_->last_sequence();
  // Without a log the strategy replays, and numbers come again with the same batches.
  if (sequence < highest_sequence_ && options_.wal_sync != WalSync::kOff) {
    throw Difference{"numbers went back: " + std::to_string(sequence) + " after " +
                     std::to_string(highest_sequence_)};
  }
  highest_sequence_ = sequence;
  check_everything();
}

// What a strategy does after a restart.
void ModelRunner::replay() {
  if (newest_is_doubtful_) moments_.pop_back();
  newest_is_doubtful_ = false;
  while (moments_.size() > 1) moments_.pop_front();
  for (uint64_t index = engine_->durable_position().index; index < ordered_.size(); ++index) {
    const Ordered& one = ordered_[index];
    const auto result = order(one.bytes, one.now_ms, index + 1);
    if (!result) throw Difference{"replay failed: " + result.status().to_string()};
    if (result->version != one.seen.version || result->now_ms != one.seen.now_ms ||
        result->outcome.code() != one.seen.outcome.code()) {
      throw Difference{"the batch with index " + std::to_string(index + 1) +
                       " has another result when it is replayed"};
    }
  }
  if (engine_->last_sequence() != highest_sequence_) {
    throw Difference{"the replay ends at another number"};
  }
}

Result<WriteResult> ModelRunner::order(std::string_view bytes, uint64_t now_ms, uint64_t index) {
  const OrderedBatch batch{now_ms, bytes};
  auto results = engine_->apply({"model", 1, 1, index}, std::span(&batch, 1));
  if (!results) return results.error();
  return std::move(results->front());
}

// The same in each of the ways there are.
Result<WriteResult> ModelRunner::try_write(const WriteBatch& batch, const WriteOptions& how) {
  if (is_ordered) {
    const uint64_t now_ms = clock_.wall_ms();
    auto result = order(batch.bytes(), now_ms, ordered_.size() + 1);
    if (result) ordered_.push_back({std::string(batch.bytes()), now_ms, *result});
    return result;
  }
  const std::size_t way = batch.bytes().size() % 3;
  if (way == 1 && !how.sync) {
    if (auto done = engine_->try_write(batch)) return std::move(*done);
  }
  if (way != 2) return engine_->write(how, batch);
  std::promise<Result<WriteResult>> outcome;
  engine_->write_async(how, batch,
                       [&](Result<WriteResult> result) { outcome.set_value(std::move(result)); });
  return outcome.get_future().get();
}

void ModelRunner::play_fault(uint64_t seed) {
  if (is_dying_) return;
  Random random(seed);
  constexpr const char* kFaults[] = {"EIO", "ENOSPC", "EMFILE", "short"};
  had_fault_ = true;
  const std::string fault = kFaults[random.below(4)];
  had_short_call_ = had_short_call_ || fault == "short";
  faults_.fail("* * nth=" + std::to_string(1 + random.below(40)) + " once " + fault);
  for (int i = 0; i < 10; ++i) {
    WriteBatch batch;
    for (uint64_t ops = 1 + random.below(3); ops > 0; --ops) draw_op(random, batch);
    const uint64_t before = engine_->last_sequence();
    const auto result = try_write(batch, {});
    // What was refused has not happened, and will not once the engine has resumed.
    if (!result) continue;
    Moment next = moments_.back();
    const ModelState::Outcome expected = next.state.apply(batch, result->now_ms, before);
    check_outcome(*result, expected);
    highest_sequence_ = engine_->last_sequence();
    add_moment(std::move(next), expected, result->now_ms);
  }
  if (random.one_in(2)) static_cast<void>(engine_->flush());
  if (random.one_in(4)) static_cast<void>(engine_->compact(std::nullopt));
  faults_.heal();
  resume();
  past_.allow_gap();
  check_everything();
}

// A short read looks like a truncated table, which compactions avoid until a scrub is clean.
void ModelRunner::readmit_tables() {
  if (!had_short_call_ || engine_->statistics().compaction_excluded_tables == 0) return;
  const auto report = engine_->scrub({});
  if (!report) throw Difference{"scrub failed: " + report.status().to_string()};
  if (!report->damage.empty()) throw Difference{"damage: " + report->damage[0].problem};
}

void ModelRunner::resume() {
  for (int i = 0; i < 10'000; ++i) {
    static_cast<void>(engine_->wait_until_idle());
    if (engine_->resume().is_ok() && engine_->flush().is_ok()) return readmit_tables();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  throw Difference{"no way on: " + engine_->background_error().to_string()};
}

void ModelRunner::write(const WriteBatch& batch, const WriteOptions& how) {
  const uint64_t before = engine_->last_sequence();
  const uint64_t stamp = std::max(engine_->now_ms(), clock_.wall_ms());
  auto result = try_write(batch, how);
  if (!result && had_fault_ && !is_dying_) {
    resume();
    result = try_write(batch, how);
  }
  Moment next = moments_.back();
  if (!result) {
    if (!is_dying_) throw Difference{"write failed: " + result.status().to_string()};
    const ModelState::Outcome doubtful = next.state.apply(batch, stamp, before);
    add_moment(std::move(next), doubtful, stamp);
    newest_is_doubtful_ = true;
    return cut_power();
  }
  const ModelState::Outcome expected = next.state.apply(batch, result->now_ms, before);
  check_outcome(*result, expected);
  highest_sequence_ = engine_->last_sequence();
  add_moment(std::move(next), expected, result->now_ms);
  if (how.sync && options_.wal_sync != WalSync::kOff) promise_durable();
  if (options_.wal_sync == WalSync::kAlways) promise_durable();
}

void ModelRunner::add_moment(Moment next, const ModelState::Outcome& outcome, uint64_t now_ms) {
  if (!outcome.ops.empty()) next.last_sequence = outcome.ops.back().version;
  if (options_.history_retention.count() != 0) past_.add(next.last_sequence, now_ms, next.state);
  moments_.push_back(std::move(next));
}

void ModelRunner::check_outcome(const WriteResult& seen, const ModelState::Outcome& expected) {
  if (seen.outcome.code() != expected.code) {
    throw Difference{"the outcome is " + seen.outcome.to_string()};
  }
  if (seen.failed.size() != expected.failed.size() || seen.ops.size() != expected.ops.size()) {
    throw Difference{"the result has another shape"};
  }
  for (std::size_t i = 0; i < seen.failed.size(); ++i) {
    if (seen.failed[i].index != expected.failed[i]) throw Difference{"another condition failed"};
  }
  for (std::size_t i = 0; i < seen.ops.size(); ++i) {
    const bool asks = expected.ops[i].existed == seen.ops[i].existed;
    if (!asks || seen.ops[i].number != expected.ops[i].number ||
        seen.ops[i].version != expected.ops[i].version) {
      throw Difference{"operation " + std::to_string(i) + " has another result"};
    }
  }
}

std::optional<std::string> run_steps(const ModelSetup& setup, const std::vector<Step>& steps) {
  ModelRunner runner(setup.options);
  runner.is_ordered = setup.is_ordered;
  try {
    runner.run(steps);
  } catch (const ModelRunner::Difference& difference) {
    return difference.what;
  }
  return std::nullopt;
}

std::vector<Step> shrink(const ModelSetup& setup, std::vector<Step> steps, int seconds) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  for (std::size_t chunk = steps.size() / 2; chunk > 0; chunk /= 2) {
    for (std::size_t at = 0; at < steps.size();) {
      if (std::chrono::steady_clock::now() >= until) return steps;
      std::vector<Step> fewer(steps.begin(), steps.begin() + static_cast<std::ptrdiff_t>(at));
      const std::size_t end = std::min(steps.size(), at + chunk);
      fewer.insert(fewer.end(), steps.begin() + static_cast<std::ptrdiff_t>(end), steps.end());
      if (run_steps(setup, fewer)) {
        steps = std::move(fewer);
      } else {
        at = end;
      }
    }
  }
  return steps;
}

}  // namespace kvhost::engine::testing
