#include "replica/state_machine.hpp"

#include <algorithm>
#include <exception>
#include <future>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/side_records.hpp"
#include "kvhost/engine/write_batch.hpp"
#include "replica/encrypted_batches.hpp"
#include "replica/skip_entry.hpp"
#include "request/request_checks.hpp"
#include "request/write_outcome.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

// How long a digest waits for its index.
constexpr std::chrono::seconds kDigestPatience{10};

kvh_position to_abi(const engine::ReplicationPosition& position) {
  return {position.incarnation, position.term, position.index};
}

bool is_unreadable(const Status& status) {
  return status.code() == StatusCode::FORMAT_UNSUPPORTED ||
         status.code() == StatusCode::ENCRYPTION_KEY_MISSING;
}

// An installed checkpoint brings its own write key, perhaps none. The next batch must not get it if
// this node has moved on already. The host's change of the key repeats a call that fails.
void keep_write_key(engine::Engine& engine, MemberKeys& keys) {
  const engine::KeyId key = keys.write_key();
  if (key != engine::kPlaintext && key == keys.preferred() && !keys.is_contradicted()) {
    static_cast<void>(engine.set_key(key));
  }
  keys.set_stored(engine.encryption());
}

// Tells a strategy the result of each batch that was applied.
void tell_results(kvh_results_sink sink, uint64_t first_index, uint64_t index,
                  const std::vector<engine::WriteResult>& results) {
  if (sink.fn == nullptr) return;
  for (std::size_t i = 0; i < results.size(); ++i) {
    WriteOutcome outcome = WriteOutcome::of(results[i]);
    outcome.index = index + i;
    const kvh_result result = outcome.to_abi();
    kvh_error words = detail::make_error();
    const int32_t code = detail::write_status(&words, outcome.status);
    sink.fn(sink.ctx, index + i - first_index, code, &result, code == KVH_OK ? nullptr : &words);
  }
}

}  // namespace

StateMachine::StateMachine(engine::Engine& engine, std::string strategy, StatePlace place,
                           LogKeeper log_keeper)
    : engine_(engine),
      strategy_(std::move(strategy)),
      log_keeper_(log_keeper),
      place_(std::move(place)),
      transfer_(place_, strategy_),
      digest_points_(engine, [this] { return applied().index; }) {
  applied_index_ = applied().index;
  fill_table();
  if (place_.members != nullptr) fill_member_slots();
  if (place_.engine == nullptr) return;
  fill_checkpoint_slots();
  fill_install_slots();
}

kvh_position StateMachine::own_position(const engine::ReplicationPosition& position) const {
  // Another strategy's position means nothing to this one: it begins anew.
  return position.strategy == strategy_ ? to_abi(position) : kvh_position{};
}

kvh_position StateMachine::applied() const {
  if (log_keeper_ == LogKeeper::kStrategy) return own_position(engine_.applied_position());
  const std::lock_guard lock(mutex_);
  return written_;
}

// The engine's log holds what is applied as safely as [engine] wal_sync asks.
kvh_position StateMachine::durable() const {
  return log_keeper_ == LogKeeper::kStrategy ? own_position(engine_.durable_position()) : applied();
}

uint32_t StateMachine::role() const {
  if (const uint32_t reported = reported_role(); reported != 0) return reported;
  return members() != nullptr && members()->is_assumed_alone() ? KVH_ROLE_LEADER
                                                               : KVH_ROLE_FOLLOWER;
}

std::string StateMachine::leader_advertise() const {
  const std::lock_guard lock(mutex_);
  return leader_advertise_;
}

uint64_t StateMachine::stamp() {
  // Log time follows the stamps, so this is where clocks come in. A strategy that exchanges no
  // reports asks only on the node that orders. Stamps of batches in flight must not go back.
  Members* const members = place_.members;
  const uint64_t wall_ms = members == nullptr ? engine::system_clock().wall_ms()
                                              : members->agreed_time_ms(role() == KVH_ROLE_LEADER ||
                                                                        !members->has_others());
  const uint64_t now = std::max(engine_.now_ms(), wall_ms);
  uint64_t last = stamp_ms_.load(std::memory_order_relaxed);
  while (now > last && !stamp_ms_.compare_exchange_weak(last, now)) {
  }
  return std::max(now, last);
}

void StateMachine::fail(Status cause) {
  const std::lock_guard lock(mutex_);
  failure_ = std::move(cause);
}

Status StateMachine::failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

bool StateMachine::has_unreadable_entry() const { return is_unreadable(failure()); }

int32_t StateMachine::apply(const kvh_position& first, const kvh_ordered_batch* batches,
                            uint64_t count, uint64_t stride, kvh_results_sink sink,
                            kvh_error* error) {
  if (count != 0 && (batches == nullptr || stride < KVH_SIZE_TO(kvh_ordered_batch, bytes))) {
    return detail::write_error(error, KVH_INVALID_ARGUMENT,
                               "state_machine.apply: the batch array is null, or its stride is "
                               "smaller than kvh_ordered_batch");
  }
  std::vector<engine::OrderedBatch> ordered;
  ordered.reserve(count);
  for (uint64_t i = 0; i < count; ++i) {
    const kvh_ordered_batch& batch = detail::strided(batches, stride, i);
    ordered.push_back({batch.now_ms, detail::to_view(batch.bytes)});
  }
  const auto decrypted = decrypt_batches(ordered);
  if (!decrypted) {
    fail(decrypted.error());
    return detail::write_status(error, decrypted.error());
  }
  engine::ReplicationPosition position{strategy_, first.incarnation, first.term, first.index};
  for (std::span<const engine::OrderedBatch> rest = ordered; !rest.empty();) {
    // The base must be durable as index 1 before a write ends its offer.
    uint64_t some = digest_points_.begin(position.index, base_.is_open() ? 1 : rest.size());
    const auto before_comparison = static_cast<uint64_t>(
        std::ranges::find(rest.first(some), comparison_entry(), &engine::OrderedBatch::bytes) -
        rest.begin());
    const bool compares = before_comparison < some;
    if (compares) some = before_comparison + 1;
    const Status applied = apply_some(position, rest.first(some), first.index, sink);
    digest_points_.passed(this->applied().index);
    // Newer members have applied this batch, so none may follow it here. NodeWatch ends the node.
    if (is_unreadable(applied)) fail(applied);
    if (!applied) return detail::write_status(error, applied);
    position.index += some;
    if (compares) begin_comparison(position.index - 1, rest[some - 1].now_ms);
    rest = rest.subspan(some);
  }
  return KVH_OK;
}

Status StateMachine::apply_some(engine::ReplicationPosition position,
                                std::span<const engine::OrderedBatch> batches, uint64_t first_index,
                                kvh_results_sink sink) {
  KVHOST_TRY(failure());
  if (log_keeper_ == LogKeeper::kEngine) return write_some(position, batches, first_index, sink);
  const bool is_first = place_.members != nullptr && applied_index() == 0;
  if (!batches.front().bytes.empty()) KVHOST_TRY(base_.end());
  auto outcome = apply_with_skips(seal_, engine_, position, batches);
  if (!outcome) {
    wake_waiters(applied().index);
    return outcome.error();
  }
  // With a durable position, a node that has lost its log cannot be mistaken for a new one. A flush
  // that fails is repeated by the engine.
  if (is_first) static_cast<void>(engine_.flush());
  std::vector<engine::WriteResult>& results = *outcome;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (batches[i].bytes.empty()) results[i].outcome = {};  // an entry of the strategy's own
  }
  tell_results(sink, first_index, position.index, results);
  wake_waiters(position.index + results.size() - 1);
  return {};
}

Status StateMachine::write_some(engine::ReplicationPosition position,
                                std::span<const engine::OrderedBatch> batches, uint64_t first_index,
                                kvh_results_sink sink) {
  const uint64_t expected = applied().index + 1;
  if (expected > 1 && position.index != expected) {
    return {StatusCode::INVALID_ARGUMENT, "apply() expects index " + std::to_string(expected) +
                                              ", found " + std::to_string(position.index)};
  }
  for (const auto& ordered : batches) {
    // A newer replica may have applied it, so it must not count as refused.
    const auto read = engine::WriteBatch::Reader(ordered.bytes).next();
    if (read.status().code() == StatusCode::FORMAT_UNSUPPORTED) return read.error();
  }
  // Handed over together, so that they share the log's syncs.
  std::vector<std::future<Result<engine::WriteResult>>> written;
  for (const auto& ordered : batches) {
    auto promise = std::make_shared<std::promise<Result<engine::WriteResult>>>();
    written.push_back(promise->get_future());
    if (ordered.bytes.empty()) {  // an entry of the strategy's own
      promise->set_value(engine::WriteResult{});
      continue;
    }
    const auto batch = engine::WriteBatch::parse(ordered.bytes);
    if (!batch) {
      promise->set_value(batch.error());
      continue;
    }
    engine_.write_async({}, *batch, [promise](Result<engine::WriteResult> result) {
      promise->set_value(std::move(result));
    });
  }
  for (std::size_t i = 0; i < written.size(); ++i) {
    auto result = written[i].get();
    // What the engine refuses is that batch's end, as it would be without a strategy.
    if (!result) {
      engine::WriteResult refused;
      refused.outcome = result.error();
      result = std::move(refused);
    }
    tell_results(sink, first_index, position.index + i, {*result});
  }
  position.index += batches.size() - 1;
  const kvh_position now = to_abi(position);
  {
    const std::lock_guard lock(mutex_);
    written_ = now;
  }
  wake_waiters(now.index);
  tell_durable(now);
  return {};
}

void StateMachine::wake_waiters(uint64_t applied_index) {
  std::vector<std::function<void()>> due;
  {
    const std::lock_guard lock(mutex_);
    applied_index_ = std::max(applied_index_, applied_index);
    const auto end = waiters_.upper_bound(applied_index_);
    for (auto waiter = waiters_.begin(); waiter != end; ++waiter) {
      due.push_back(std::move(waiter->second));
    }
    waiters_.erase(waiters_.begin(), end);
  }
  for (const auto& then : due) then();
}

void StateMachine::when_applied(uint64_t index, std::function<void()> then) {
  {
    const std::lock_guard lock(mutex_);
    if (applied_index_ < index) {
      waiters_.emplace(index, std::move(then));
      return;
    }
  }
  then();
}

void StateMachine::detach() {
  is_detached_ = true;
  {
    const std::unique_lock lock(listener_mutex_);
    on_durable_ = nullptr;
  }
  std::multimap<uint64_t, std::function<void()>> left;
  {
    const std::lock_guard lock(mutex_);
    left.swap(waiters_);
  }
  for (const auto& waiter : left) waiter.second();
}

std::vector<uint32_t> StateMachine::compared_spaces() const {
  // The side spaces are empty until all members know them.
  std::vector<uint32_t> spaces = engine::side_spaces();
  for (uint32_t space = 0; space < kClientSpaces; ++space) spaces.push_back(space);
  if (place_.members == nullptr || place_.members->level() >= kServiceSpaceLevel) {
    spaces.push_back(KVH_SERVICE_SPACE);
  }
  spaces.push_back(kRequestIdSpace);
  spaces.push_back(kUsersSpace);
  if (place_.members == nullptr || place_.members->level() >= kSealLevel) {
    spaces.push_back(kSealSpace);
  }
  return spaces;
}

Result<engine::StateDigest> StateMachine::digest(const std::string& start,
                                                 const std::optional<std::string>& end,
                                                 uint64_t index, uint64_t now_ms) {
  const std::vector<uint32_t> spaces = compared_spaces();
  KVHOST_TRY_ASSIGN(const auto snapshot, digest_points_.snapshot_at(index, kDigestPatience));
  return engine::digest_state(engine_, *snapshot, spaces, start, end, now_ms, &is_detached_);
}

// No later batch has been applied, so no merge can have dropped a record that is live at `now_ms`.
// A member that has yet to learn the level would cover other spaces than the rest.
void StateMachine::begin_comparison(uint64_t index, uint64_t now_ms) {
  if (monitor() == nullptr || members()->level() < kSealLevel) return;
  monitor()->compare(
      index, now_ms,
      engine::DigestScan::open(engine_, *engine_.snapshot(), compared_spaces(), {}, {}, now_ms));
}

int32_t StateMachine::commit_install(uint64_t install, kvh_error* error) {
  if (const Status ended = base_.end(); !ended) {
    transfer_.abort_install(install);
    return detail::write_status(error, ended);
  }
  const auto position = transfer_.commit_install(install);
  if (!position) return detail::write_status(error, position.error());
  static_cast<void>(seal_.reload());
  if (members() != nullptr) keep_write_key(engine_, members()->keys());
  if (monitor() != nullptr) monitor()->installed();
  digest_points_.passed(position->index);
  wake_waiters(position->index);
  return KVH_OK;
}

void StateMachine::on_durable(void (*fn)(void*, const kvh_position*) KVH_NOEXCEPT, void* ctx) {
  {
    const std::unique_lock lock(listener_mutex_);
    on_durable_ = fn;
    on_durable_ctx_ = ctx;
  }
  if (log_keeper_ == LogKeeper::kEngine) return;
  engine_.on_durable([this](const engine::ReplicationPosition& position) {
    tell_durable(own_position(position));
  });
}

void StateMachine::tell_durable(const kvh_position& position) {
  const std::shared_lock lock(listener_mutex_);
  static constexpr support::CallSite kOnDurable{"the callback of on_durable", true};
  const support::WatchedCall watched(kOnDurable, on_durable_);
  if (on_durable_ != nullptr) on_durable_(on_durable_ctx_, &position);
}

}  // namespace kvhost::host
