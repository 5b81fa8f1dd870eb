// kvhost.state_machine/1 over the engine: applies what a strategy ordered, tells what is applied
// and durable, and wakes reads that wait for an index.
//
// Threads:   apply() by one caller at a time; everything else on any thread.
// Lifetime:  borrows the engine; its table lives as long as it.
// Errors:    of the engine; an error of apply() is fatal for the node (the strategy stops).
// Slots:     checkpoints and installs are there where the state can be replaced (StatePlace).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <span>
#include <string>

#include "replica/base_offer.hpp"
#include "replica/digest_points.hpp"
#include "replica/members.hpp"
#include "replica/seal.hpp"
#include "replica/state_transfer.hpp"
#include "kvhost/abi/replication.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/state_digest.hpp"

namespace kvhost::host {

class StateMachine {
 public:
  // Who makes durable what is applied. With the engine's log a batch is an ordinary write, and
  // indexes count from 1 in every life of the node.
  enum class LogKeeper { kStrategy, kEngine };

  StateMachine(engine::Engine& engine, std::string strategy, StatePlace place = {},
               LogKeeper log_keeper = LogKeeper::kStrategy);
  StateMachine(const StateMachine&) = delete;
  StateMachine& operator=(const StateMachine&) = delete;

  const kvh_state_machine* table() const { return &table_; }
  uint32_t role() const;
  // Returns 0 until the strategy calls role_changed.
  uint32_t reported_role() const { return role_.load(std::memory_order_acquire); }
  // Whether the strategy has ever reported a role other than the leader's.
  bool has_followed() const { return has_followed_; }
  std::string leader_advertise() const;

  // Calls `then` once index is applied: at once, or later on the applying thread.
  void when_applied(uint64_t index, std::function<void()> then);
  // The strategy has stopped: it is called no more, and whoever waits for an index is called though
  // that was not reached.
  void detach();
  uint64_t applied_index() const {
    const std::lock_guard lock(mutex_);
    return applied_index_;
  }
  kvh_position applied() const;
  kvh_position durable() const;
  uint64_t durable_index() const { return durable().index; }
  // The live records of every space, as of `index` (0: now), judged at `now_ms`.
  Result<engine::StateDigest> digest(const std::string& start,
                                     const std::optional<std::string>& end, uint64_t index,
                                     uint64_t now_ms);
  // Makes every further apply() fail with `cause`.
  void fail(Status cause);
  Status failure() const;
  // Whether this node cannot apply an entry that other members have applied.
  bool has_unreadable_entry() const;
  // See kvh_state_facts.erase_through.
  void set_erase_through(uint64_t index) { erase_through_ = index; }
  // Null if the host keeps none.
  Members* members() const { return place_.members; }
  // Null if the host has none.
  ReplicaMonitor* monitor() const { return members() == nullptr ? nullptr : members()->monitor(); }
  StateTransfer::Counts transfers() const { return transfer_.counts(); }
  void interrupt_transfers() { transfer_.interrupt(); }
  bool is_installing() const { return transfer_.is_installing(); }
  Status install_refusal() const { return transfer_.refusal(); }
  const Seal& seal() const { return seal_; }
  BaseOffer& base() { return base_; }

 private:
  static StateMachine& of(void* self) { return *static_cast<StateMachine*>(self); }
  int32_t apply(const kvh_position& first, const kvh_ordered_batch* batches, uint64_t count,
                uint64_t stride, kvh_results_sink sink, kvh_error* error);
  Status apply_some(engine::ReplicationPosition position,
                    std::span<const engine::OrderedBatch> batches, uint64_t first_index,
                    kvh_results_sink sink);
  // The same by way of the engine's log.
  Status write_some(engine::ReplicationPosition position,
                    std::span<const engine::OrderedBatch> batches, uint64_t first_index,
                    kvh_results_sink sink);
  std::vector<uint32_t> compared_spaces() const;
  void begin_comparison(uint64_t index, uint64_t now_ms);
  void tell_durable(const kvh_position& position);
  void wake_waiters(uint64_t applied_index);
  int32_t commit_install(uint64_t install, kvh_error* error);
  void fill_table();
  void fill_checkpoint_slots();
  void fill_install_slots();
  void fill_member_slots();
  kvh_position own_position(const engine::ReplicationPosition& position) const;
  // What the next batch is stamped with.
  uint64_t stamp();
  void on_durable(void (*fn)(void*, const kvh_position*) KVH_NOEXCEPT, void* ctx);

  engine::Engine& engine_;
  const std::string strategy_;
  const LogKeeper log_keeper_;
  const StatePlace place_;
  StateTransfer transfer_;
  DigestPoints digest_points_;
  Seal seal_{engine_};
  BaseOffer base_;
  std::atomic<uint64_t> stamp_ms_{0};
  std::atomic<uint64_t> erase_through_{0};
  std::mutex held_mutex_;
  uint64_t held_bytes_ = 0;
  std::atomic<bool> is_detached_{false};
  std::atomic<uint32_t> role_{0};
  std::atomic<bool> has_followed_{false};
  // Held shared while the strategy is told of a durable position.
  std::shared_mutex listener_mutex_;
  void (*on_durable_)(void*, const kvh_position*) KVH_NOEXCEPT = nullptr;
  void* on_durable_ctx_ = nullptr;
  mutable std::mutex mutex_;
  uint64_t applied_index_ = 0;
  Status failure_;
  kvh_position written_{};  // with the engine's log: where apply() is
  std::string leader_advertise_;
  std::multimap<uint64_t, std::function<void()>> waiters_;
  kvh_state_machine table_{};
};

}  // namespace kvhost::host
