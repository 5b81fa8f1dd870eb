// What every call of the store works with: settings, state, sessions, pending calls, and the engine
// or the strategy behind them.
//
// Threads:   any; attach and the changes of state on the control thread.
// Lifetime:  calls that are pending borrow it: stop() waits for all that would touch it again.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>

#include "access/authorizer.hpp"
#include "admin/backup_sources.hpp"
#include "admin/recent_rates.hpp"
#include "idempotency/request_id_sweep.hpp"
#include "idempotency/request_ids.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/engine/engine.hpp"
#include "lease/expiry_keeper.hpp"
#include "replica/catch_up.hpp"
#include "request/activity_count.hpp"
#include "request/byte_reservation.hpp"
#include "request/node_view.hpp"
#include "request/ordering.hpp"
#include "request/pending_table.hpp"
#include "request/request_checks.hpp"
#include "request/session_table.hpp"
#include "request/space_gate.hpp"
#include "request/store_counters.hpp"
#include "request/store_settings.hpp"
#include "runtime/executor_service.hpp"
#include "runtime/timer_service.hpp"
#include "shard/router.hpp"
#include "shard/shard_gate.hpp"
#include "shard/shard_table.hpp"
#include "watch/watch_hub.hpp"

namespace kvhost::host {

enum class StoreState : uint8_t { kStarting, kReady, kDraining, kStopped };

// When a call began and when it is given up.
struct CallTime {
  uint64_t started_ns = 0;
  uint64_t deadline_ns = 0;
  uint64_t session = 0;  // for the counters
};

// Gets what a submitted batch came to: exactly once, on any thread, maybe inside submit(). Keeps
// itself alive until then.
class OutcomeHandler {
 public:
  virtual void on_outcome(WriteOutcome outcome) noexcept = 0;
  // Comes instead, for a shared route that cannot pass the shard gate as a whole. Nothing has been
  // executed. The handler submits the parts in order, from WriteRoute::place `first_place` on.
  virtual void on_split(const engine::WriteBatch& /*batch*/, uint64_t /*first_place*/) noexcept {
    KVHOST_ASSERT(false, "a write that is not shared is asked to split");
  }

 protected:
  ~OutcomeHandler() = default;
};

class StoreCore {
 public:
  StoreCore(StoreSettings store_settings, TimerService& timer, ExecutorService& lanes)
      : settings(std::move(store_settings)),
        executor(lanes),
        counters(std::make_shared<StoreCounters>()),
        ids(std::make_shared<RequestIds>()),
        sessions(settings, counters),
        pending(timer, counters, settings.max_pending_calls),
        gate(*this, timer) {}

  // OK when the store serves; STARTING or DRAINING otherwise.
  Status check_serving() const;
  // The same, and OK in a drain, too: for those who are in already.
  Status check_calls_go_on() const;
  // Everything that makes a call acceptable before its own arguments are looked at. The call
  // starts now, unless `time` has a start.
  Status admit(const kvh_call* call, CallTime& time) const;
  // Counts an answer that is given inside the call, and hands it over.
  int32_t answer(RequestKind kind, const CallTime& time, const Status& status,
                 kvh_error* error) const;

  // The level that a read is served at: DEFAULT becomes the strongest that there is.
  Result<uint32_t> resolve_level(uint32_t asked) const;
  bool needs_barrier(uint32_t level) const {
    return ordering != nullptr && level != KVH_READ_LOCAL;
  }
  Result<ByteReservation> reserve_keys(uint64_t bytes) const {
    return ByteReservation::take(counters, &StoreCounters::held_key_bytes, bytes,
                                 settings.max_held_key_bytes,
                                 "keys are in use by waiting reads and open cursors");
  }
  // NO_SPACE if the batch adds data to a full disk. Ask before batches are merged or submitted.
  Status check_space(const engine::WriteBatch& batch) const {
    return space.admit(*engine.load(std::memory_order_acquire), batch);
  }
  // Orders an encoded batch through the strategy or the engine.
  void submit(const kvh_call& call, const engine::WriteBatch& batch, OutcomeHandler& handler);

  const StoreSettings settings;
  ExecutorService& executor;
  const std::shared_ptr<StoreCounters> counters;
  const std::shared_ptr<RequestIds> ids;
  SessionTable sessions;
  Logins logins{sessions};
  const Authorizer authorizer{settings, sessions, logins};
  WatchHub watches{settings, authorizer, *counters};
  PendingTable pending;
  SpaceGate space;
  CatchUp catch_up;
  Router router;
  ShardGate gate;
  const kvh_shard shard_table = make_shard_table(*this);
  // Work that touches the engine or this, beside what the engine itself does.
  ActivityCount work;
  // Administrators' commands, which only the end of the engine may end.
  ActivityCount commands;
  std::mutex backup_mutex;
  BackupSources backup_sources{settings.data_dir, executor};
  RequestIdSweep id_sweep;
  RecentRates rates;
  const uint64_t opened_ns = monotonic_ns();

  std::atomic<StoreState> state{StoreState::kStarting};
  // Set by attach(); the engine goes when the store is stopped.
  std::atomic<engine::Engine*> engine{nullptr};
  Ordering* ordering = nullptr;
  NodeView* node = nullptr;
  bool has_retention = false;  // past states can be read
  std::optional<ChangeSource> history;
  ExpiryKeeper keeper{*this};
};

// The calls of kvh_store, one file each. All follow KVH_PENDING and count themselves.
int32_t start_read(StoreCore& core, const kvh_call* call, const kvh_bytes* keys, uint64_t count,
                   kvh_entry_sink sink, kvh_done done, kvh_error* error);
int32_t start_write(StoreCore& core, const kvh_call* call, const WriteInput& input,
                    kvh_result_sink sink, kvh_done done, kvh_error* error);
int32_t open_snapshot(StoreCore& core, const kvh_call* call, uint64_t* snapshot, kvh_error* error);
int32_t open_cursor(StoreCore& core, const kvh_call* call, const kvh_range* range, uint64_t* cursor,
                    kvh_error* error);
int32_t start_page(StoreCore& core, const kvh_call* call, uint64_t cursor, uint64_t max_rows,
                   uint64_t max_bytes, kvh_entry_sink sink, kvh_done done, kvh_error* error);
int32_t open_watch(StoreCore& core, const kvh_call* call, const kvh_range* range, uint64_t from,
                   uint64_t credit, kvh_watch_sink sink, uint64_t* watch, kvh_error* error);
int32_t start_estimate(StoreCore& core, const kvh_call* call, const kvh_range* range,
                       kvh_key_count_sink sink, kvh_done done, kvh_error* error);
// The parts of `range` that a cursor or an estimate may read in this session.
Result<std::vector<KeyInterval>> permitted_ranges(const StoreCore& core, const kvh_call& call,
                                                  const kvh_range& range);
int32_t start_command(StoreCore& core, const kvh_call* call, kvh_bytes name, kvh_bytes arguments,
                      kvh_bytes_sink sink, kvh_done done, kvh_error* error);
// With `is_delayed`, a failure is answered after a pause that grows with the client's failures.
int32_t start_login(StoreCore& core, const kvh_call* call, Credentials credentials, bool is_delayed,
                    kvh_done done, kvh_error* error);
// A refusal is kept back, because the client may still log in with other credentials.
void log_in_by_certificate(StoreCore& core, uint64_t session);
// For a session that is about to close: records that refusal, unless other credentials followed.
void report_refused_certificate(StoreCore& core, uint64_t session);
// The KVH_RIGHT_… that a section needs. 0 means that it needs no login either.
uint32_t rights_for_section(std::string_view name);
int32_t tell_info(StoreCore& core, kvh_bytes section, kvh_bytes_sink sink, kvh_error* error);
// The section "whoami", which needs only a login.
int32_t tell_whoami(StoreCore& core, uint64_t session, kvh_bytes_sink sink, kvh_error* error);

}  // namespace kvhost::host
