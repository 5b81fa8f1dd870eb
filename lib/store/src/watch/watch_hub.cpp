#include "watch/watch_hub.hpp"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <new>

#include "kvhost/detail/boundary.hpp"
#include "support/signal_stack.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::seconds kWatchTick{1};
// An election is over sooner.
constexpr int kMostObstructedTicks = 3;
// After writes that nobody watches, the hub pauses instead of letting each group of writes wake it.
constexpr std::chrono::microseconds kNoMatchPause{1000};

int64_t bounded_credit(uint64_t credit) {
  return static_cast<int64_t>(std::min(credit, uint64_t{1} << 40));
}

uint64_t key_bytes_of(const KeyInterval& range) {
  return range.start.size() + (range.end ? range.end->size() : 0);
}

}  // namespace

void WatchHub::start(const ChangeSource& source, Obstacle obstacle) {
  const std::lock_guard lock(mutex_);
  source_ = &source;
  history_ = &source.memory();
  obstacle_ = std::move(obstacle);
  refusal_ = {};
  thread_ = std::thread([this] { run(); });
}

void WatchHub::stop() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
    refusal_ = {StatusCode::DRAINING, "the node is shutting down"};
  }
  history_->interrupt();
  thread_.join();
}

Status WatchHub::open(const kvh_call& call, KeyInterval range, uint64_t from, uint64_t credit,
                      bool wants_previous, kvh_watch_sink sink, uint64_t& id) {
  const uint64_t key_bytes = key_bytes_of(range);
  const std::lock_guard lock(mutex_);
  KVHOST_TRY(refusal_);
  const bool is_tracked = (call.flags & KVH_CALL_TRACKED) != 0;
  if ((wants_previous || is_tracked) && !source_->has_files()) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "this node keeps no previous values; set [history] retention, for example to 1h")
        .with_reason(KVH_REASON_NO_HISTORY);
  }
  if (watchers_.size() >= settings_.max_watches ||
      key_bytes_ + key_bytes > settings_.max_held_key_bytes) {
    return {StatusCode::OVERLOADED,
            std::to_string(watchers_.size()) + " watches are open, and this node cannot hold more"};
  }
  if (from == KVH_WATCH_NOW) from = history_->last_version();
  const auto watcher =
      std::make_shared<Watcher>(call.session, call.space, std::move(range), from, sink,
                                Watcher::Options{source_->has_files(), wants_previous, is_tracked});
  watcher->credit = bounded_credit(credit);
  changed_.reserve(changed_.size() + 1);
  watchers_.emplace(std::pair(call.session, last_id_ + 1), watcher);
  changed_.push_back(watcher);
  id = ++last_id_;
  key_bytes_ += key_bytes;
  counters_.watches = watchers_.size();
  history_->interrupt();
  return {};
}

void WatchHub::add_credit(uint64_t session, uint64_t id, uint64_t credit) {
  const std::lock_guard lock(mutex_);
  const auto found = watchers_.find({session, id});
  if (found == watchers_.end() || found->second->credit > bounded_credit(UINT64_MAX)) return;
  if (found->second->credit.fetch_add(bounded_credit(credit)) <= 0) history_->interrupt();
}

void WatchHub::drain(uint64_t session, uint64_t id) {
  const std::lock_guard lock(mutex_);
  const auto found = watchers_.find({session, id});
  if (found == watchers_.end() || found->second->drain_version != Watcher::kNotDraining) return;
  found->second->drain_version = history_->last_version();
  changed_.push_back(found->second);
  history_->interrupt();
}

void WatchHub::request_progress(uint64_t session, uint64_t id) {
  const std::lock_guard lock(mutex_);
  const auto found = watchers_.find({session, id});
  if (found == watchers_.end() || is_stopping_) return;
  changed_.reserve(changed_.size() + 1);
  // A reader may have seen a version that the history is about to get.
  if (found->second->requested_version.exchange(source_->engine().last_sequence()) != 0) return;
  changed_.push_back(found->second);
  history_->interrupt();
}

void WatchHub::close_between(uint64_t session, uint64_t first_id, uint64_t last_id) {
  while (counters_.watches != 0) {
    std::unique_lock lock(mutex_);
    const auto found = watchers_.lower_bound({session, first_id});
    if (found == watchers_.end() || found->first > std::pair(session, last_id)) return;
    const WatcherRef watcher = found->second;
    watchers_.erase(found);
    key_bytes_ -= key_bytes_of(watcher->range);
    counters_.watches = watchers_.size();
    lock.unlock();
    watcher->close();
    lock.lock();
    changed_.push_back(watcher);
  }
}

bool WatchHub::attend_changes(WatchDispatcher& dispatcher) {
  std::unique_lock lock(mutex_);
  const std::vector<WatcherRef> changed = std::exchange(changed_, {});
  const bool is_stopping = is_stopping_;
  lock.unlock();
  for (const WatcherRef& watcher : changed) dispatcher.attend(watcher);
  return !is_stopping;
}

void WatchHub::check_cluster(WatchDispatcher& dispatcher) {
  const std::optional<std::string> obstacle = obstacle_ ? obstacle_() : std::nullopt;
  obstructed_ticks_ = obstacle ? std::min(obstructed_ticks_ + 1, kMostObstructedTicks) : 0;
  if (obstructed_ticks_ < kMostObstructedTicks) return;
  dispatcher.end_all({StatusCode::NO_QUORUM, "this node cannot follow the cluster's writes (" +
                                                 *obstacle +
                                                 "); resume the watch on another node"});
}

void WatchHub::run() {
  ::pthread_setname_np(::pthread_self(), "kvhost-events");
  support::ensure_signal_stack();
  WatchDispatcher dispatcher(*source_, authorizer_, counters_, settings_);
  auto next_tick = std::chrono::steady_clock::now() + kWatchTick;
  for (bool goes_on = true; goes_on;) {
    try {
      goes_on = attend_changes(dispatcher);
      const WatchDispatcher::Round round = dispatcher.dispatch();
      const auto now = std::chrono::steady_clock::now();
      if (now >= next_tick) {
        next_tick = now + kWatchTick;
        dispatcher.tick();
        check_cluster(dispatcher);
      }
      if (!goes_on) {
        dispatcher.end_all({StatusCode::DRAINING, "the node is shutting down"});
      } else if (round == WatchDispatcher::Round::kIdle) {
        history_->wait(counters_.watches == 0 ? UINT64_MAX : dispatcher.position(), next_tick);
      } else if (round == WatchDispatcher::Round::kNoMatch) {
        history_->wait(UINT64_MAX, now + kNoMatchPause);
      }
    } catch (const std::bad_alloc&) {
      // The positions may be ahead of what was delivered, so no watch can continue.
      detail::swallowed([&] { dispatcher.end_all({StatusCode::OUT_OF_MEMORY, {}}); });
    }
  }
}

}  // namespace kvhost::host
