// The write calls, and what a thread does while it leads the writes.
#include <algorithm>
#include <utility>

#include "base/coding.hpp"
#include "base/thread_name.hpp"
#include "engine/engine_impl.hpp"
#include "engine/memory_guard.hpp"
#include "kvhost/engine/cluster_number.hpp"
#include "version/identity_rules.hpp"

namespace kvhost::engine {

namespace {

// How often a stalled leader looks for deadlines that have passed.
constexpr std::chrono::milliseconds kStallCheck{5};
// For the callers that a group has just served: about a sync of a quick device.
constexpr std::chrono::microseconds kLongestGathering{100};
// What a larger batch takes is more than the thread that brings it should be kept for.
constexpr std::size_t kLargestTried = 64 << 10;
// Log that a strategy has to keep for one memtable, as a multiple of the memtable's size.
constexpr uint64_t kLogPerMemtable = 4;

}  // namespace

Status EngineImpl::refuse_closed() { return {StatusCode::CANCELLED, "the engine is closed"}; }

// Once a strategy orders the batches, a write beside it would make this replica differ.
Status EngineImpl::check_write() const {
  if (has_log()) return Status::ok();
  MutexLock lock(position_mutex_);
  if (applied_.strategy.empty()) return Status::ok();
  return {StatusCode::INVALID_ARGUMENT,
          "the replication strategy " + applied_.strategy +
              " manages this engine, so direct writes are refused; use apply()"};
}

// The caller reads from the disk itself, so that the other writers do not wait for that.
Result<WriteResult> EngineImpl::write(const WriteOptions& options, const WriteBatch& batch) {
  KVHOST_TRY(check_write());
  for (bool is_prefetched = false;; is_prefetched = true) {
    WriteRequest request;
    request.batch = batch.bytes();
    request.deadline_ns = options.deadline_ns;
    request.sync = options.sync;
    request.memory_only = !is_prefetched;
    write_in_turn(request);
    if (!request.needs_disk) return std::move(request.outcome);
    prefetch(batch, false);
  }
}

void EngineImpl::write_in_turn(WriteRequest& request) {
  if (options_.wal_sync != WalSync::kAlways && queue_.lead_alone(request)) {
    WriteGroup group;
    group.push_back(&request);
    if (make_room(&request)) {
      commit_->commit(group);
      look_after_writes();
    }
    queue_.give_up_lead();
    return;
  }
  WriteQueue::Turn turn = queue_.enter(request);
  // A group mostly holds its leader's own request, but a long queue may come before it.
  while (turn == WriteQueue::Turn::kLead && !lead_writes(&request)) {
    turn = queue_.wait_again(request);
  }
}

Prefetched EngineImpl::prefetch(const WriteBatch& batch, bool memory_only) {
  Prefetched result;
  if (!is_open_.load(std::memory_order_acquire)) return result;
  static_cast<void>(or_out_of_memory([&]() -> Status {
    BatchReads rest(batch.bytes(), tracked_.mask());
    for (bool has_more = true; has_more;) {
      ReadSet reads;
      has_more = rest.fill(reads) && !memory_only;
      if (reads.size() == 0) break;
      result.reads += reads.size();
      KVHOST_TRY_ASSIGN(const bool is_cached, reads_->prefetch(reads, memory_only));
      result.needs_disk = memory_only && !is_cached;
    }
    return Status::ok();
  }));
  return result;
}

void EngineImpl::write_async(const WriteOptions& options, const WriteBatch& batch,
                             WriteCallback done) {
  if (const Status allowed = check_write(); !allowed) return done(allowed);
  std::unique_ptr<WriteRequest> request;
  const Status copied = or_out_of_memory([&]() -> Status {
    request = std::make_unique<WriteRequest>();
    request->owned_batch.assign(batch.bytes());
    return Status::ok();
  });
  if (!copied) return done(copied);
  request->batch = request->owned_batch;
  request->deadline_ns = options.deadline_ns;
  request->sync = options.sync;
  request->done = std::move(done);
  const Status taken = queue_.submit(request, options.more_follow);
  if (!taken) request->done(taken);
}

bool EngineImpl::lead_writes(WriteRequest* mine) {
  if (!make_room(mine)) {
    queue_.give_up_lead();
    return true;
  }
  if (options_.wal_sync == WalSync::kAlways) {
    mine == nullptr ? queue_.gather_asleep(kLongestGathering) : queue_.gather(kLongestGathering);
  }
  const WriteGroup group = queue_.take();
  commit_->commit(group);
  look_after_writes();
  // Once the group is finished the engine may be closed under this thread's feet.
  const bool is_mine_served = mine != nullptr && mine->state == WriteRequest::State::kTaken;
  queue_.finish(group);
  return is_mine_served;
}

// A batch that is in memory after a microsecond is not worth waking a thread for, and being woken.
std::optional<Result<WriteResult>> EngineImpl::try_write(const WriteBatch& batch) {
  if (!may_lose_acknowledged() || batch.bytes().size() > kLargestTried) return std::nullopt;
  if (!queue_.try_lead()) return std::nullopt;
  std::optional<Result<WriteResult>> outcome;
  if (is_at_ease()) {
    WriteRequest request;
    request.batch = batch.bytes();
    request.memory_only = true;
    if (commit_->try_commit(request)) outcome = std::move(request.outcome);
    look_after_writes();
  }
  queue_.give_up_lead();
  return outcome;
}

bool EngineImpl::is_at_ease() const {
  return !errors_.any() && !memtables_->is_active_full() &&
         controller_.rate(pressure()) == WriteController::kUnlimited &&
         !wal_->writer().needs_next() && (history_ == nullptr || history_->queue().has_space()) &&
         !reserve_->is_low(visible_.load(std::memory_order_relaxed));
}

void EngineImpl::look_after_writes() {
  if (memtables_->is_active_full() &&
      may_switch_memtable(memtables_->active().table.approximate_bytes()))
    switch_memtable();
  if (log_sync_ != nullptr) log_sync_->nudge();
  if (log_window_ != nullptr && wal_->writer().needs_window_moved()) log_window_->nudge();
  const bool needs_segment = wal_ != nullptr && wal_->writer().needs_next();
  if (needs_segment || reserve_->is_low(visible_.load(std::memory_order_relaxed))) {
    maintenance_->wake();
  }
}

// Large values overfill memtables, so their number alone does not bound the memory.
bool EngineImpl::may_switch_memtable(uint64_t active_bytes) const {
  const std::size_t waiting = memtables_->immutable_count();
  if (waiting == 0) return true;
  const uint64_t needed = memtables_->immutable_bytes() + active_bytes + options_.memtable_size +
                          budget_.used(MemoryCategory::kFilters) +
                          budget_.used(MemoryCategory::kFences);
  return waiting < options_.max_immutable_memtables && needed <= options_.memory;
}

// Without the memory for another one the memtable grows for now; the next group tries again.
void EngineImpl::switch_memtable() {
  static_cast<void>(or_out_of_memory([&]() -> Status {
    commit_->switch_memtable();
    return Status::ok();
  }));
}

bool EngineImpl::make_room(WriteRequest* mine) {
  // A write this large is copied several times on its way, so it does not overlap with a flush.
  const bool is_very_large = commit_->last_group_bytes() >= options_.memory / 8;
  while (!errors_.any()) {
    const std::size_t waiting = memtables_->immutable_count();
    if (!is_very_large || waiting == 0) {
      if (!memtables_->is_active_full()) break;
      if (may_switch_memtable(memtables_->active().table.approximate_bytes())) {
        switch_memtable();
        if (!is_very_large || memtables_->immutable_count() == 0) break;
        continue;
      }
    }
    const uint64_t begin_ns = clock_.monotonic_ns();
    memtables_->wait_for_fewer(waiting, kStallCheck);
    counters_.stall_memtables_ns.add(clock_.monotonic_ns() - begin_ns);
    if (queue_.refuse_overdue(mine)) return false;
  }
  while (history_ != nullptr && !history_->queue().wait_for_space(kStallCheck)) {
    if (queue_.refuse_overdue(mine)) return false;
  }
  const WritePressure now = pressure();
  counters_.slowdown_debt_ns.add(controller_.slow_down(now, commit_->last_group_bytes()));
  return true;
}

WritePressure EngineImpl::pressure() const {
  // A small budget runs out before the number of memtables does. Writes must slow down then too, or
  // they would run into a wait for a whole flush.
  const uint64_t waiting =
      is_on_last_memtable() ? options_.max_immutable_memtables : memtables_->immutable_count();
  return {debt_bytes_.load(std::memory_order_relaxed), level0_runs_.load(std::memory_order_relaxed),
          waiting, memtables_->active_fill(), flusher_->bytes_per_s()};
}

void EngineImpl::run_commit_thread() {
  set_thread_name("kv-commit");
  while (!queue_.is_finished()) {
    if (queue_.wait_for_async_turn()) lead_writes(nullptr);
    for (const auto& request : queue_.take_completions()) {
      request->done(std::move(request->outcome));
    }
  }
}

Status EngineImpl::check_apply(const ReplicationPosition& first) {
  if (has_log()) {
    return {StatusCode::INVALID_ARGUMENT,
            "apply() requires an engine without its own WAL (wal_sync off)"};
  }
  MutexLock lock(position_mutex_);
  const bool goes_on = applied_.strategy == first.strategy &&
                       applied_.incarnation == first.incarnation && applied_.index > 0;
  if (goes_on && first.index != applied_.index + 1) {
    return {StatusCode::INVALID_ARGUMENT, "apply() expects index " +
                                              std::to_string(applied_.index + 1) + ", found " +
                                              std::to_string(first.index)};
  }
  return Status::ok();
}

// An empty database that enters a cluster takes the identity that the other members compute too.
// A database with data keeps its own, and the others get that one with its checkpoint.
Status EngineImpl::adopt_cluster_identity(const ReplicationPosition& position,
                                          const OrderedBatch& batch) {
  if (last_sequence() != 0 || position.strategy.empty()) return Status::ok();
  std::string first_write;
  if (!is_random_cluster_number(position.incarnation) && !batch.bytes.empty()) {
    append_fixed64(first_write, batch.now_ms);
    first_write += batch.bytes;
  } else if (position.incarnation <= 1 || !applied_position().strategy.empty()) {
    // Too many databases share the ids that derive from 0 and 1 to use them even for a while.
    return Status::ok();
  }
  VersionEdit edit;
  edit.identity = cluster_identity(position, first_write);
  edit.identity->predates_ids = versions_->identity().predates_ids;
  const Status recorded = versions_->log_and_apply(edit).status();
  errors_.report("recording the database id", recorded);
  if (recorded && history_ != nullptr) history_->follow(*edit.identity, last_sequence());
  return recorded;
}

Result<std::vector<WriteResult>> EngineImpl::apply(const ReplicationPosition& first,
                                                   std::span<const OrderedBatch> batches) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  KVHOST_TRY(check_apply(first));
  std::vector<WriteResult> results;
  results.reserve(batches.size());
  ReplicationPosition position = first;
  queue_.lead();
  Status failure = or_out_of_memory([&]() -> Status {
    commit_->expect(batches);
    return Status::ok();
  });
  for (const OrderedBatch& batch : batches) {
    while (!make_room(nullptr)) {
    }
    if (errors_.any()) failure = errors_.refusal();
    if (failure.is_ok()) {
      failure = or_out_of_memory([&] {
        if (batch.logged_key && *batch.logged_key != versions_->write_key()) {
          versions_->note_logged_key(*batch.logged_key, position);
        }
        return adopt_cluster_identity(position, batch);
      });
    }
    if (!failure) break;
    Result<WriteResult> applied = or_out_of_memory([&] { return commit_->apply(position, batch); });
    if (!applied) failure = applied.error();
    if (!failure) break;
    results.push_back(std::move(*applied));  // has room
    {
      MutexLock lock(position_mutex_);
      applied_ = position;
    }
    ++position.index;
    bound_log(batch.bytes.size());
  }
  queue_.give_up_lead();
  if (!failure) return failure;
  return results;
}

// A strategy cuts its log where the tables have it. Batches without an effect, such as conditions
// that fail, leave nothing in the memtable that would ever make it full.
void EngineImpl::bound_log(std::size_t batch_bytes) {
  const uint64_t id = memtables_->active().id;
  if (std::exchange(applied_bytes_of_, id) != id) applied_bytes_ = 0;
  applied_bytes_ += batch_bytes;
  if (applied_bytes_ < kLogPerMemtable * options_.memtable_size) return;
  if (memtables_->immutable_count() < options_.max_immutable_memtables) {
    switch_memtable();
  } else {
    overdue_memtable_.store(id);
  }
}

void EngineImpl::bound_log_late() {
  if (overdue_memtable_.load() == 0) return;
  if (memtables_->immutable_count() >= options_.max_immutable_memtables) return;
  queue_.lead();
  if (overdue_memtable_.exchange(0) == memtables_->active().id) switch_memtable();
  queue_.give_up_lead();
}

ReplicationPosition EngineImpl::applied_position() {
  MutexLock lock(position_mutex_);
  return applied_;
}

ReplicationPosition EngineImpl::durable_position() {
  MutexLock lock(position_mutex_);
  return durable_;
}

void EngineImpl::on_durable(std::function<void(ReplicationPosition)> callback) {
  MutexLock lock(position_mutex_);
  on_durable_ = std::move(callback);
}

}  // namespace kvhost::engine
