#include "node/node_watch.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/reserved_space.hpp"
#include "node/levels.hpp"
#include "support/periodic_thread.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kWatchInterval{200};

bool is_disk_low(const WatchFindings& findings) {
  return findings.disk_free_bytes < std::min(findings.disk_size_bytes / 10, uint64_t{2} << 30);
}

}  // namespace

NodeWatch::NodeWatch(Parts parts) : with_(std::move(parts)) {
  knows_time_ = with_.ordering == nullptr;
  if (with_.ordering != nullptr) {
    const std::string& name = with_.ordering->name();
    for (const std::string& folder :
         {name, name + "/wal", std::string("journals"), "journals/" + name}) {
      paths_.emplace_back(with_.data_dir + "/" + folder);
    }
  } else {
    raise_standalone_level(with_.members, with_.log);
  }
  look();
  thread_ = support::repeat_on_thread("kvhost-watch", kWatchInterval, [this] {
    look();
    return kWatchInterval;
  });
}

void NodeWatch::look() {
  if (with_.ordering != nullptr) {
    check_strategy(*with_.ordering);
    const bool is_leader = with_.ordering->state_machine().role() == KVH_ROLE_LEADER;
    // Expiry must continue on an idle replica, and count the time for which it was down.
    const uint64_t now_ms = with_.members.agreed_time_ms(is_leader);
    with_.engine.advance_time(now_ms);
    knows_time_ = knows_time_ || now_ms != 0;
    check_log_directories(*with_.ordering);
    check_members(*with_.ordering, is_leader);
  }
  if (knows_time_) check_clock();
  with_.store.end_expired_logins();
  // Requests report a record that cannot be read.
  if (with_.ordering != nullptr) static_cast<void>(with_.store.refresh_routing());
  with_.after_look();
  check_disk();
  with_.monitor.look_at_files(is_disk_low(with_.findings));
  with_.store.sample_rates();
}

void NodeWatch::check_strategy(ReplicationAdapter& ordering) {
  const Status failure = ordering.state_machine().failure();
  if (failure.code() == StatusCode::FORMAT_UNSUPPORTED) {
    with_.log.error("stopping, because the log of " + ordering.name() +
                    " holds a write that needs a newer kvhost: " + failure.message());
    // An orderly stop could mark the log as applied.
    std::quick_exit(failure.info().kvhost_exit);
  }
  with_.findings.is_expelled = ordering.supervise().is_expelled();
}

void NodeWatch::check_disk() {
  const bool is_full = with_.engine.background_error().code() == StatusCode::NO_SPACE;
  if (with_.ordering != nullptr) {
    full_disks_.look(*with_.ordering, is_full);
    full_disks_.advance_expiry(*with_.ordering, with_.engine, is_full);
  }
  std::error_code failure;
  const std::filesystem::space_info disk = std::filesystem::space(with_.data_dir, failure);
  if (failure) return;
  // A strategy that cannot ask for the reserve needs free space for its log in advance.
  const uint64_t traits = with_.ordering == nullptr ? 0 : with_.ordering->traits();
  const bool cannot_ask = (traits & (KVH_TRAIT_OWN_LOG | KVH_TRAIT_HEALS)) == KVH_TRAIT_OWN_LOG;
  const uint64_t usable = is_full ? engine::make_room(with_.data_dir, 0) : disk.available;
  if (is_full && cannot_ask) engine::make_room(with_.data_dir, std::min(usable, kStrategyLogBytes));
  with_.findings.disk_free_bytes = usable - (is_full ? std::min(usable, with_.reserve_bytes) : 0);
  with_.findings.disk_size_bytes = disk.capacity;
}

void NodeWatch::check_clock() {
  const auto store_ms = static_cast<int64_t>(with_.engine.now_ms());
  const int64_t skew_ms = static_cast<int64_t>(engine::system_clock().wall_ms()) - store_ms;
  with_.findings.clock_skew_ms = skew_ms;
  const bool is_skewed = std::abs(skew_ms) > with_.clock.max_leap_ms();
  if (std::exchange(is_skewed_, is_skewed) == is_skewed) return;
  if (!is_skewed)
    return with_.log.info(
        "the clock skew has ended: the system clock agrees with the store's clock again");
  with_.log.warning("clock skew: the system clock is " + std::to_string(std::abs(skew_ms) / 1000) +
                    (skew_ms > 0 ? " s ahead of" : " s behind") +
                    " the store's clock, which decides when keys expire; see `kvctl doctor`");
}

void NodeWatch::check_log_directories(ReplicationAdapter& ordering) {
  if (!ordering.state_machine().failure()) return;
  for (engine::PathWatch& path : paths_) {
    const Status found = path.check();
    if (found) continue;
    with_.log.error("writes are refused: " + found.message());
    return ordering.state_machine().fail(found);
  }
}

void NodeWatch::check_members(ReplicationAdapter& ordering, bool is_leader) {
  const Status refusal = ordering.state_machine().install_refusal();
  if (!std::exchange(has_refused_checkpoint_, !refusal) && !refusal) {
    with_.log.error(refusal.message());
  }
  // Readiness compares samples of the replica's progress, and probes alone take too few.
  static_cast<void>(with_.store.is_ready());
  if (may_have_seed_marker_ && ordering.state_machine().durable_index() != 0) {
    std::error_code failure;
    std::filesystem::remove(with_.data_dir + "/" + kSeedFile, failure);
    may_have_seed_marker_ = static_cast<bool>(failure);
  }
  if (is_leader) with_.store.watch_replacement();
  raise_cluster_level(with_.members, is_leader, with_.data_dir, with_.log);
  const std::string others = with_.members.with_other_limits();
  if (std::exchange(with_other_limits_, others) != others && !others.empty()) {
    with_.log.warning("[engine] max_key_size or max_value_size is different on " + others +
                      "; the smallest limits apply to the whole cluster");
  }
}

}  // namespace kvhost::host
