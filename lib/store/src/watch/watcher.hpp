// One open watch: a range, a position in the history and a sink.
//
// Threads:   the dispatcher's, except for the atomic members and close().
// Lifetime:  shared by the hub and the dispatcher.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

#include "kvhost/abi/store.h"
#include "kvhost/engine/engine.hpp"
#include "request/permissions.hpp"

namespace kvhost::host {

// What a put or a delete has replaced.
struct PreviousValue {
  engine::GetResult record{};
  kvh_key_facts facts{};
};

class Watcher {
 public:
  static constexpr uint64_t kNotDraining = UINT64_MAX;

  struct Options {
    bool wants_times = false;
    bool wants_previous = false;
    bool is_tracked = false;  // see KVH_CALL_TRACKED
  };

  Watcher(uint64_t session_id, uint32_t key_space, KeyInterval keys, uint64_t from,
          kvh_watch_sink sink, Options event_options)
      : session(session_id),
        space(key_space),
        range(std::move(keys)),
        options(event_options),
        position(from),
        sink_(sink) {}

  // Whether `change` touches the range. Any thread may ask.
  bool concerns(const engine::Change& change) const;
  // Whether its event depends on the state that precedes `change`.
  bool needs_previous(const engine::Change& change) const {
    return options.wants_previous || (options.is_tracked && change.type != engine::OpType::kPut);
  }
  // Queues the part of `change` that is in the range and after the position, if there is one.
  void add(const engine::Change& change, const PreviousValue* previous = nullptr);
  // Queues an event of the type KVH_WATCH_…. It borrows the message of `status`.
  void add_mark(uint32_t type, uint64_t version, const Status& status = {});
  // Of the last event that is queued or was delivered.
  uint64_t last_version() const { return has_events() ? events_.back().version : reported_version; }
  bool has_events() const { return !events_.empty(); }
  uint64_t queued_cost() const { return cost_; }
  void drop_events();
  // Passes the queued events to the sink and charges the credit. Returns the sink's code.
  int32_t deliver();
  // Returns when the sink is not running on another thread. It is not called afterwards.
  void close();
  bool is_closed() const { return is_closed_; }

  const uint64_t session;
  const uint32_t space;
  const KeyInterval range;
  const Options options;
  std::atomic<int64_t> credit{0};
  // The watch ends when it has reached this version.
  std::atomic<uint64_t> drain_version{kNotDraining};
  // The dispatcher takes it for `awaited_version`.
  std::atomic<uint64_t> requested_version{0};

  // It has been offered all changes up to here. While it keeps up, the dispatcher's own position
  // counts if that is higher.
  uint64_t position;
  uint64_t reported_version = 0;  // of the last event that it got
  uint64_t delivered_ns = 0;
  // It gets a progress mark as soon as it has reached this version, if that is not 0.
  uint64_t awaited_version = 0;
  bool has_begun = false;
  bool is_behind = false;
  // kRefused: its last page was too large to deliver, so it waits for the next tick.
  enum class Load : uint8_t { kNone, kFirstPage, kPage, kRefused } load = Load::kNone;

 private:
  const kvh_watch_sink sink_;
  std::vector<kvh_watch_event> events_;
  uint64_t cost_ = 0;
  uint64_t last_batch_version_ = 0;
  std::recursive_mutex sink_mutex_;
  std::atomic<bool> is_closed_{false};
};

}  // namespace kvhost::host
