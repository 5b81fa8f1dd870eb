// kvhost.store/1: the data as transports serve it. The one choke point for limits, sessions, read
// levels, deadlines and request ids, in front of the engine or of a replication strategy.
//
// Threads:   the table on any thread. attach, serve, the drain and stop on the control thread, in
//            this order.
// Lifetime:  borrows the services, the engine, the strategy and the node. After stop() nothing of a
//            transport's is called any more; what the engine still completes is dropped.
// Errors:    STARTING before serve(), DRAINING from the drain on; TOO_LARGE names the limit;
//            OVERLOADED when a limit on work under way is reached.
// In C++:    store() is the sdk's face over the same table.
#pragma once

#include <chrono>
#include <list>
#include <memory>

#include "access/access_policy.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/store.hpp"
#include "request/filter_chain.hpp"
#include "request/node_owners.hpp"
#include "request/ordering.hpp"
#include "request/store_counters.hpp"
#include "request/store_settings.hpp"
#include "entry/store_table.hpp"
#include "runtime/executor_service.hpp"
#include "runtime/timer_service.hpp"

namespace kvhost::host {

class StoreParts;

class StoreFacade {
 public:
  using TimePoint = std::chrono::steady_clock::time_point;

  StoreFacade(StoreSettings settings, TimerService& timer, ExecutorService& executor);
  ~StoreFacade();
  StoreFacade(const StoreFacade&) = delete;
  StoreFacade& operator=(const StoreFacade&) = delete;

  // For ServiceOffer::store; good at once, though calls are refused until serve().
  const kvh_store* table() const { return &tables_.front().table; }
  Store store() const { return Store(table()); }
  // A further table, for one transport or service. It lives as long as the facade.
  StoreTable& add_table() { return tables_.emplace_back(*core_); }

  // Before the first session. `hooks` must outlive the facade's last call.
  void attach_access(AccessHooks& hooks);
  // Any thread. See Logins.
  void set_policy(std::shared_ptr<const AccessPolicy> policy);
  void end_expired_logins();
  // The control thread. See FilterGate.
  void set_filters(FilterChain chain);

  // Until attach(), the sections "status" and "config" describe this node. Call it before any
  // component starts.
  void announce(PlannedNode node);
  // `ordering` is null without a replication strategy; `node` may be null in tests.
  void attach(engine::Engine& engine, Ordering* ordering, const NodeOwners* node);
  // Enables watches. `history` is the engine's, and must outlive the facade.
  void attach_history(engine::ChangeHistory& history);
  // Call it before serve() and then regularly, so that a member of a shard routes requests even if
  // its configuration lacks the service. It may block.
  Status refresh_routing();
  // Call it from one thread, at least once a second. See RecentRates.
  void sample_rates();
  // Any thread. See SlowLog.
  void set_slow_threshold(std::chrono::nanoseconds threshold);
  std::optional<std::string> take_slow_line();
  // Call it regularly on the leader. It may block. See replacement_record.hpp.
  void watch_replacement();
  // Any thread. See SpaceGate.
  void set_cluster_refusal(Status refusal);
  void serve();
  // After serve(). Leases and the keys of tracked spaces expire only with it.
  void start_expiry();
  // For tests, instead of start_expiry(). See ExpiryKeeper::run_round().
  bool run_expiry_round(uint64_t monotonic_ms);
  // Refuses further writes, the store's own too, and waits until the earlier ones are applied. A
  // watch that ends afterwards has seen the last version, so it can resume after a restart.
  void end_writes(TimePoint deadline);
  // Refuses new sessions. Those that are open go on, so that a transport can carry out what it has
  // taken from its clients.
  void begin_drain();
  // Refuses new calls, those on open cursors too, and returns when the ones under way have
  // completed. At the deadline it completes the rest itself (writes and commands as
  // OUTCOME_UNKNOWN, reads as DRAINING), so that a transport's stop finds every `done` called.
  void finish_drain(TimePoint deadline);
  // The same at once, and gives back every snapshot and iterator. Call it before the engine is
  // closed. Commands that run on the background lane (a compaction) go on until the engine is
  // closed: stop the executor after that and before the engine is destroyed.
  void stop();

  StoreCounters& counters();
  bool is_ready() const;
  bool is_ready_for_reads() const;

 private:
  std::unique_ptr<StoreParts> core_;
  std::list<StoreTable> tables_;
};

}  // namespace kvhost::host
