// The watches of a FakeStore, with an unbounded history. Events are delivered on the thread that
// writes or adds credit.
//
// Threads:   any.
// Lifetime:  belongs to its store.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/testing/model_data.hpp"

namespace kvhost::testing {

class FakeWatches {
 public:
  // The changes of one batch. They wait for deliver().
  void append(std::vector<FakeChange> batch, uint64_t version) {
    const std::lock_guard lock(history_mutex_);
    history_.emplace(version, std::move(batch));
  }
  // Watchers that have not reached `version` get COMPACTED.
  void forget_until(uint64_t version) {
    const std::lock_guard lock(mutex_);
    oldest_ = version;
  }

  void open(const kvh_call& call, const kvh_range& range, uint64_t from, uint64_t credit,
            kvh_watch_sink sink, uint64_t* id) {
    const std::lock_guard lock(mutex_);
    Watcher& watcher = watchers_[*id = ++last_id_];
    watcher = {call.session, call.space, std::string(detail::to_view(range.start)), {}, sink, from};
    watcher.credit = static_cast<int64_t>(std::min<uint64_t>(credit, INT64_MAX / 2));
    if ((range.flags & KVH_RANGE_TO_END) == 0) watcher.end = detail::to_view(range.end);
    watcher.wants_previous = (range.flags & KVH_RANGE_PREVIOUS) != 0;
    if (from >= oldest_) send(*id, {mark(KVH_WATCH_BEGIN, from)});
    deliver();
  }
  // Applies `change(Watcher&)` and delivers what has become possible.
  template <typename Change>
  void update(uint64_t id, Change change) {
    const std::lock_guard lock(mutex_);
    if (watchers_.contains(id)) change(watchers_[id]);
    deliver();
  }
  // With `id` 0, all watches of the session.
  void close(uint64_t session, uint64_t id) {
    const std::lock_guard lock(mutex_);
    std::erase_if(watchers_, [&](const auto& entry) {
      return entry.second.session == session && (id == 0 || entry.first == id);
    });
  }
  std::size_t count() const {
    const std::lock_guard lock(mutex_);
    return watchers_.size();
  }
  void deliver() {
    const std::lock_guard lock(mutex_);
    // A sink may call back, but it must not be entered again.
    if (std::exchange(is_delivering_, true)) return;
    for (bool has_sent = true; has_sent;) {
      has_sent = false;
      for (uint64_t id = 1; id <= last_id_; ++id) has_sent = advance(id) || has_sent;
    }
    is_delivering_ = false;
  }

  struct Watcher {
    uint64_t session = 0;
    uint32_t space = 0;
    std::string start;
    std::optional<std::string> end;
    kvh_watch_sink sink{};
    uint64_t position = 0;
    int64_t credit = 0;
    bool is_draining = false;
    bool has_ended = false;
    bool wants_previous = false;
  };

 private:
  static kvh_watch_event mark(uint32_t type, uint64_t version, int32_t status = KVH_OK,
                              std::string_view text = {}) {
    return {sizeof(kvh_watch_event),
            type,
            {},
            detail::to_bytes(text),
            version,
            0,
            0,
            status,
            0,
            0,
            0,
            0,
            {},
            {},
            {}};
  }
  void send(uint64_t id, const std::vector<kvh_watch_event>& events) {
    if (events.empty()) return;
    Watcher& watcher = watchers_[id];
    watcher.has_ended = events.back().type == KVH_WATCH_END;
    for (const kvh_watch_event& event : events) {
      watcher.credit -= static_cast<int64_t>(KVH_EVENT_COST + event.key.size + event.value.size +
                                             event.previous_value.size);
    }
    watcher.sink.fn(watcher.sink.ctx, events.data(), events.size(), sizeof(kvh_watch_event));
  }
  static std::optional<kvh_watch_event> event_of(const Watcher& watcher, const FakeChange& change) {
    if (change.space != watcher.space || change.version <= watcher.position) return std::nullopt;
    const std::string_view key = std::max<std::string_view>(change.key, watcher.start);
    const std::string* value = change.value ? &*change.value : nullptr;
    if (change.type == KVH_OP_DELETE_RANGE) {
      if (watcher.end && (!value || *watcher.end < *value)) value = &*watcher.end;
      if (value && *value <= key) return std::nullopt;
    } else if (key != change.key || (watcher.end && key >= *watcher.end)) {
      return std::nullopt;
    }
    kvh_watch_event event =
        mark(change.type, change.version, KVH_OK, value ? *value : std::string_view());
    event.key = detail::to_bytes(key);
    event.expires_at_ms = change.expires_at_ms;
    event.time_ms = change.time_ms;
    event.batch_version = change.batch_version;
    if (watcher.wants_previous) {
      event.previous_version = change.previous.version;
      event.previous_expires_at_ms = change.previous.expires_at_ms;
      event.previous_value = detail::to_bytes(change.previous.value);
    }
    event.flags = KVH_EVENT_MORE | (value ? 0 : KVH_EVENT_TO_END);
    return event;
  }
  // Takes one step, and returns whether there was one to take.
  bool advance(uint64_t id) {
    if (!watchers_.contains(id) || watchers_[id].has_ended) return false;
    Watcher& watcher = watchers_[id];
    std::vector<kvh_watch_event> events;
    std::unique_lock lock(history_mutex_);
    const auto next = history_.upper_bound(watcher.position);
    if (watcher.position < oldest_) {
      events = {mark(KVH_WATCH_END, oldest_, KVH_COMPACTED, "the history has been forgotten")};
    } else if (next == history_.end() && watcher.is_draining) {
      events = {mark(KVH_WATCH_PROGRESS, watcher.position),
                mark(KVH_WATCH_END, watcher.position, KVH_DRAINING, "the watch was drained")};
    } else if (next == history_.end() || watcher.credit <= 0) {
      return false;
    } else {
      for (const FakeChange& change : next->second) {
        if (const auto event = event_of(watcher, change)) events.push_back(*event);
      }
      if (!events.empty()) events.back().flags &= ~KVH_EVENT_MORE;
      // With a history, the watcher learns that it has caught up although no event says so.
      const bool has_time = !next->second.empty() && next->second.back().time_ms != 0;
      if (has_time && next->first == history_.rbegin()->first &&
          (events.empty() || events.back().version != next->first)) {
        events.push_back(mark(KVH_WATCH_PROGRESS, next->first));
      }
      watcher.position = next->first;
    }
    lock.unlock();
    send(id, events);
    return true;
  }

  mutable std::recursive_mutex mutex_;
  std::map<uint64_t, Watcher> watchers_;
  uint64_t last_id_ = 0;
  uint64_t oldest_ = 0;
  bool is_delivering_ = false;
  std::mutex history_mutex_;
  std::map<uint64_t, std::vector<FakeChange>> history_;  // by the batch's last version
};

}  // namespace kvhost::testing
