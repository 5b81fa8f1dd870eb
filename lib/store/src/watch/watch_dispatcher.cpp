#include "watch/watch_dispatcher.hpp"

#include <algorithm>

#include "request/pending_call.hpp"
#include "watch/visible_changes.hpp"

namespace kvhost::host {
namespace {

// An unchanged position is repeated this often, so that clients can detect a dead connection.
constexpr uint64_t kHeartbeatNs = 5'000'000'000;
// A watcher that gets events does not need progress marks.
constexpr uint64_t kQuietNs = 500'000'000;
// A page of small changes costs less than this.
constexpr int64_t kLargeDeliveryBytes = 1 << 20;

}  // namespace

uint64_t WatchDispatcher::position_of(const Watcher& watcher) const {
  return watcher.is_behind ? watcher.position : std::max(watcher.position, position_);
}

void WatchDispatcher::attend(const WatcherRef& watcher) {
  now_ns_ = monotonic_ns();
  has_closed_watchers_ = has_closed_watchers_ || watcher->is_closed();
  if (watcher->is_closed()) return;
  watcher->awaited_version =
      std::max(watcher->awaited_version, watcher->requested_version.exchange(0));
  if (std::exchange(watcher->has_begun, true)) return fall_behind(watcher, position_of(*watcher));
  const Status kept = history_.check(watcher->position);
  if (!kept && !source_.has_files()) return end(*watcher, kept, history_.oldest_version());
  if (const uint64_t last = history_.last_version();
      source_.has_files() && watcher->position < last) {
    watcher->awaited_version = std::max(watcher->awaited_version, last);
  }
  index_.insert(watcher);
  fall_behind(watcher, watcher->position);
  // Only a read shows whether the files have the position, and a refused watch must not begin.
  kept.is_ok() ? begin(*watcher) : load(watcher, Watcher::Load::kFirstPage);
}

void WatchDispatcher::begin(Watcher& watcher) {
  watcher.add_mark(KVH_WATCH_BEGIN, watcher.position);
  deliver(watcher);
}

void WatchDispatcher::load(const WatcherRef& watcher, Watcher::Load kind) {
  loader_.request(watcher, watcher->position);
  watcher->load = kind;
}

void WatchDispatcher::continue_with(const LoadedPage& loaded) {
  Watcher& watcher = *loaded.watcher;
  const Watcher::Load kind = std::exchange(watcher.load, Watcher::Load::kNone);
  if (!loaded.status.is_ok()) return end(watcher, loaded.status, loaded.page.version);
  if (kind == Watcher::Load::kFirstPage) begin(watcher);
  if (watcher.is_closed() || watcher.credit <= 0) return;
  for (std::size_t i = 0; i < loaded.page.changes.size(); ++i) {
    watcher.add(loaded.page.changes[i], &loaded.previous.values[i]);
  }
  advance(watcher, loaded.page.version);
  if (watcher.position != loaded.page.version) watcher.load = Watcher::Load::kRefused;
}

void WatchDispatcher::fall_behind(const WatcherRef& watcher, uint64_t position) {
  watcher->position = position;
  if (!std::exchange(watcher->is_behind, true)) behind_.push_back(watcher);
}

WatchDispatcher::Round WatchDispatcher::dispatch() {
  now_ns_ = monotonic_ns();
  if (std::exchange(has_closed_watchers_, false)) index_.erase_closed();
  Round round = dispatch_new_page();
  for (const LoadedPage& loaded : loader_.take_loaded()) continue_with(loaded);
  for (const WatcherRef& watcher : behind_) {
    if (catch_up(watcher)) round = Round::kBusy;
  }
  std::erase_if(behind_, [](const WatcherRef& one) { return !one->is_behind || one->is_closed(); });
  // A large batch must not stay in memory after the history has dropped it.
  page_.pin = nullptr;
  if (page_.changes.capacity() > 65'536) page_ = {};
  return round;
}

WatchDispatcher::Round WatchDispatcher::dispatch_new_page() {
  const uint64_t last = history_.last_version();
  if (last == position_) return Round::kIdle;
  if (index_.all().empty() || last < position_ ||
      !read_visible_changes(source_, position_, page_, /*may_block=*/false)) {
    // Each watcher finds out by its own read whether it can continue.
    for (const WatcherRef& watcher : index_.all()) fall_behind(watcher, position_of(*watcher));
    position_ = last;
    return Round::kIdle;
  }
  for (const engine::Change& change : page_.changes) {
    index_.find(change, [&](const WatcherRef& watcher) {
      if (watcher->is_behind || watcher->is_closed()) return;
      if (watcher->needs_previous(change)) {
        watcher->drop_events();
        return fall_behind(watcher, position_of(*watcher));
      }
      const bool is_first = !watcher->has_events();
      watcher->add(change);
      if (is_first && watcher->has_events()) matched_.push_back(watcher);
    });
  }
  const Round round = matched_.empty() && page_.version >= last ? Round::kNoMatch : Round::kBusy;
  for (const WatcherRef& watcher : matched_) {
    if (watcher->is_behind) continue;
    if (!offer(*watcher)) {
      fall_behind(watcher, position_of(*watcher));
    } else if (watcher->credit <= 0) {
      fall_behind(watcher, page_.version);
    }
  }
  matched_.clear();
  position_ = page_.version;
  return round;
}

// Returns whether the watcher has advanced.
bool WatchDispatcher::catch_up(const WatcherRef& watcher) {
  if (!watcher->is_behind || watcher->is_closed() || watcher->credit <= 0 ||
      watcher->load != Watcher::Load::kNone) {
    return false;
  }
  const Status read = read_visible_changes(source_, watcher->position, page_, /*may_block=*/false);
  const auto needs_disk = [&](const engine::Change& change) {
    return watcher->needs_previous(change) && watcher->concerns(change);
  };
  if (read.is_ok() ? std::ranges::any_of(page_.changes, needs_disk) : source_.has_files()) {
    load(watcher, Watcher::Load::kPage);
    return false;
  }
  if (!read.is_ok()) {
    end(*watcher, read, page_.version);
    return false;
  }
  for (const engine::Change& change : page_.changes) watcher->add(change);
  return advance(*watcher, page_.version);
}

bool WatchDispatcher::advance(Watcher& watcher, uint64_t version) {
  const bool is_awaited = watcher.awaited_version != 0 && version >= watcher.awaited_version;
  // A watch may start at a future version, which a mark must not report. The limit is the engine's
  // last version, because the history's can lag behind events that were already delivered.
  if (is_awaited) {
    watcher.add_mark(KVH_WATCH_PROGRESS, std::min(version, source_.engine().last_sequence()));
  }
  if (watcher.has_events() && !offer(watcher)) return false;
  if (is_awaited) watcher.awaited_version = 0;
  watcher.position = version;
  if (watcher.position < position_) return true;
  if (watcher.drain_version == Watcher::kNotDraining) {
    watcher.is_behind = watcher.credit <= 0 || watcher.awaited_version != 0;
  } else if (watcher.position >= watcher.drain_version) {
    watcher.add_mark(KVH_WATCH_PROGRESS, watcher.position);
    end(watcher, {StatusCode::DRAINING,
                  "the node is shutting down or reloading a plugin; resume the watch"});
  }
  return false;
}

bool WatchDispatcher::offer(Watcher& watcher) {
  bool may_deliver = watcher.credit > 0;
  if (may_deliver && watcher.queued_cost() >= kLargeDeliveryBytes) {
    uint64_t overdraft = 0;
    for (const WatcherRef& other : behind_) {
      if (!other->is_closed()) overdraft += std::max<int64_t>(0, -other->credit);
    }
    may_deliver = overdraft < max_overdraft_bytes_;
    is_short_of_memory_ = is_short_of_memory_ || !may_deliver;
  }
  may_deliver ? deliver(watcher) : watcher.drop_events();
  return may_deliver;
}

void WatchDispatcher::deliver(Watcher& watcher) {
  // The login may have ended, or its grants may have shrunk.
  Status status =
      authorizer_.check_ranges(watcher.session, watcher.space, {&watcher.range, 1}, "watch");
  if (status.is_ok()) {
    watcher.delivered_ns = now_ns_;
    const int32_t code = watcher.deliver();
    if (code == KVH_OK) return;
    status = {code == KVH_OUT_OF_MEMORY ? StatusCode::OUT_OF_MEMORY : StatusCode::PLUGIN_ERROR,
              "the receiver of the watch could not process its events"};
  }
  watcher.drop_events();
  end(watcher, status);
}

void WatchDispatcher::end(Watcher& watcher, const Status& why, uint64_t oldest_version) {
  if (watcher.is_closed()) return;
  const bool is_compacted = why.code() == StatusCode::COMPACTED;
  if (is_compacted) ++counters_.compacted_watches;
  watcher.add_mark(KVH_WATCH_END, is_compacted ? oldest_version : watcher.last_version(), why);
  watcher.deliver();
  watcher.close();
  has_closed_watchers_ = true;
}

void WatchDispatcher::tick() {
  now_ns_ = monotonic_ns();
  const bool is_short_of_memory = std::exchange(is_short_of_memory_, false);
  for (const WatcherRef& watcher : index_.all()) {
    const uint64_t quiet_ns = now_ns_ - watcher->delivered_ns;
    if (watcher->is_closed()) continue;
    if (watcher->load == Watcher::Load::kRefused) watcher->load = Watcher::Load::kNone;
    if (!watcher->is_behind) {
      // A watcher that waits for a future version has made no progress.
      const bool is_due =
          watcher->position <= position_ && watcher->credit > 0 &&
          quiet_ns >= (watcher->reported_version < position_ ? kQuietNs : kHeartbeatNs);
      if (!is_due) continue;
      watcher->add_mark(KVH_WATCH_PROGRESS, position_);
      deliver(*watcher);
    } else if (const Status kept = history_.check(watcher->position);
               !kept && !source_.has_files()) {
      end(*watcher, kept, history_.oldest_version());
    } else if (is_short_of_memory && quiet_ns >= kHeartbeatNs &&
               watcher->credit < -kLargeDeliveryBytes / 2) {
      end(*watcher, {StatusCode::OVERLOADED,
                     "the watcher does not read its events, and other watchers need the memory"});
    }
  }
}

void WatchDispatcher::end_all(const Status& why) {
  matched_.clear();
  for (const WatcherRef& watcher : index_.all()) {
    watcher->drop_events();
    end(*watcher, why);
  }
}

}  // namespace kvhost::host
