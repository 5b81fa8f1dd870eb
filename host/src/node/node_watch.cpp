#include "node/node_watch.hpp"

#include <cstdlib>
#include <filesystem>

#include "kvhost/datadir/strategy_record.hpp"
#include "node/levels.hpp"
#include "services/process_memory.hpp"
#include "support/periodic_thread.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kWatchInterval{200};

}  // namespace

NodeWatch::NodeWatch(NodeContext& context, StorageOwner& storage, MembershipOwner& membership,
                     std::function<void()> after_look)
    : storage_(storage),
      membership_(membership),
      store_(context.store),
      log_(context.node_log),
      data_dir_(context.settings.data_dir),
      after_look_(std::move(after_look)),
      executor_(context.services.executor()) {
  knows_time_ = ordering_ == nullptr;
  if (ordering_ != nullptr) {
    const std::string& name = ordering_->name();
    for (const std::string& folder :
         {name, name + "/wal", std::string("journals"), "journals/" + name}) {
      paths_.emplace_back(data_dir_ + "/" + folder);
    }
  } else {
    raise_standalone_level(members_, log_);
  }
  look();
  // Memory moves between the memtables, the cache and the merges, which free it in different
  // threads. The threshold leaves half of `memory` for what they free until the next look.
  const uint64_t purge_bytes = context.settings.engine.memory / 2 * 3;
  thread_ = support::repeat_on_thread("kvhost-watch", kWatchInterval, [this, purge_bytes] {
    look();
    purge_allocator_above(purge_bytes);
    return kWatchInterval;
  });
}

void NodeWatch::look() {
  if (ordering_ != nullptr) {
    check_strategy(*ordering_);
    const bool is_leader = membership_.leads();
    // Expiry must continue on an idle replica, and count the time for which it was down.
    const uint64_t now_ms = members_.agreed_time_ms(is_leader);
    storage_.engine().advance_time(now_ms);
    knows_time_ = knows_time_ || now_ms != 0;
    check_log_directories(*ordering_);
    check_members(*ordering_, is_leader);
  }
  if (knows_time_) check_clock();
  store_.end_expired_logins();
  // Requests report a record that cannot be read.
  if (ordering_ != nullptr) static_cast<void>(store_.refresh_routing());
  after_look_();
  check_disk();
  membership_.monitor().look_at_files(storage_.is_disk_low());
  store_.sample_rates();
  if (const auto line = store_.take_slow_line()) log_.warning(*line);
}

void NodeWatch::check_strategy(ReplicationAdapter& ordering) {
  if (ordering.state_machine().has_unreadable_entry()) {
    const Status failure = with_key_remedy(ordering.state_machine().failure());
    const bool lacks_key = failure.code() == StatusCode::ENCRYPTION_KEY_MISSING;
    log_.error("stopping, because the log of " + ordering.name() + " holds a write that needs " +
               (lacks_key ? "another key: " : "a newer kvhost: ") + failure.message());
    // An orderly stop could mark the log as applied.
    std::quick_exit(failure.info().kvhost_exit);
  }
  membership_.supervise_strategy();
}

void NodeWatch::check_disk() {
  const bool is_full = storage_.engine().background_error().code() == StatusCode::NO_SPACE;
  if (ordering_ != nullptr) {
    full_disks_.look(*ordering_, is_full);
    full_disks_.advance_expiry(*ordering_, storage_.engine(), is_full);
  }
  if (ordering_ != nullptr && !is_full) {
    engine::Engine& database = storage_.engine();
    quiet_expiry_.look(*ordering_, database, storage_.expiry_lag_ms(), [&] {
      static_cast<void>(
          executor_.post(kLaneHours, [&database] { static_cast<void>(database.flush()); }));
    });
  }
  // A strategy that cannot ask for the reserve needs free space for its log in advance.
  const uint64_t traits = ordering_ == nullptr ? 0 : ordering_->traits();
  const bool cannot_ask = (traits & (KVH_TRAIT_OWN_LOG | KVH_TRAIT_HEALS)) == KVH_TRAIT_OWN_LOG;
  storage_.measure_disk(is_full, cannot_ask ? kStrategyLogBytes : 0);
}

void NodeWatch::check_clock() {
  const int64_t skew_ms = membership_.measure_clock_skew_ms();
  const bool is_skewed = std::abs(skew_ms) > membership_.max_clock_leap_ms();
  if (std::exchange(is_skewed_, is_skewed) == is_skewed) return;
  if (!is_skewed)
    return log_.info(
        "the clock skew has ended: the system clock agrees with the store's clock again");
  log_.warning("clock skew: the system clock is " + std::to_string(std::abs(skew_ms) / 1000) +
               (skew_ms > 0 ? " s ahead of" : " s behind") +
               " the store's clock, which decides when keys expire; see `kvctl doctor`");
}

void NodeWatch::check_log_directories(ReplicationAdapter& ordering) {
  if (!ordering.state_machine().failure()) return;
  for (engine::PathWatch& path : paths_) {
    const Status found = path.check();
    if (found) continue;
    log_.error("writes are refused: " + found.message());
    return ordering.state_machine().fail(found);
  }
}

void NodeWatch::check_members(ReplicationAdapter& ordering, bool is_leader) {
  const Status refusal = ordering.state_machine().install_refusal();
  if (!std::exchange(has_refused_checkpoint_, !refusal) && !refusal) {
    log_.error(refusal.message());
  }
  // Readiness also needs this call: it compares samples of the replica's progress, and probes alone
  // take too few.
  members_.set_ready_for_reads(store_.is_ready_for_reads());
  if (may_have_seed_marker_ && ordering.state_machine().durable_index() != 0) {
    std::error_code failure;
    std::filesystem::remove(data_dir_ + "/" + kSeedFile, failure);
    may_have_seed_marker_ = static_cast<bool>(failure);
  }
  if (is_leader) store_.watch_replacement();
  raise_cluster_level(members_, is_leader, data_dir_, log_);
  const std::string others = members_.with_other_limits();
  if (std::exchange(with_other_limits_, others) != others && !others.empty()) {
    log_.warning("[engine] max_key_size or max_value_size is different on " + others +
                 "; the smallest limits apply to the whole cluster");
  }
}

}  // namespace kvhost::host
