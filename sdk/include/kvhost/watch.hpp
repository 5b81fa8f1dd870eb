// The change stream of a key range. Events arrive in the order of their versions, once each and
// without gaps, and the events of one batch arrive together. It needs ABI 1.1.
//
// Watch passes the events to a callback. BufferedWatch encodes them into a buffer, from which the
// owner's own thread takes them.
//
// Threads:   any. The callbacks run on a thread of the host, possibly before open() returns, and
//            must not block.
// Lifetime:  the destructor waits for a running callback, so do not hold a lock that the callback
//            takes, and do not destroy a watch from its own callback.
// Errors:    open() fails for a bad request or missing grants. Later errors are the last event.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/json_text.hpp"
#include "kvhost/store.hpp"

namespace kvhost {

enum class EventType : uint32_t {
  kPut = KVH_OP_PUT,
  kDelete = KVH_OP_DELETE,
  kDeleteRange = KVH_OP_DELETE_RANGE,
  kProgress = KVH_WATCH_PROGRESS,  // all events up to `version` have been delivered
  kBegin = KVH_WATCH_BEGIN,        // the watch delivers what follows `version`
  kEnd = KVH_WATCH_END,            // after COMPACTED, a new watch can start from `version`
};

// The views are borrowed until the callback returns.
struct EventView {
  EventType type = EventType::kProgress;
  std::string_view key;    // kDeleteRange: the start
  std::string_view value;  // kDeleteRange: the end, if has_end; kEnd: the error message
  uint64_t version = 0;
  uint64_t expires_at_ms = 0;
  bool has_end = true;
  bool is_last_of_batch = true;  // only then is it safe to resume from `version`
  StatusCode code = StatusCode::OK;
  // Of a change: the time and the last version of its batch. Both are 0 before ABI 1.2.
  uint64_t time_ms = 0;
  uint64_t batch_version = 0;
  // With WatchRequest::previous: what a put or delete replaced. The version is 0 if it was absent.
  uint64_t previous_version = 0;
  uint64_t previous_expires_at_ms = 0;
  std::string_view previous_value{};
  // With Call::is_tracked. A delete has only facts.revision.
  kvh_key_facts facts{};
  kvh_key_facts previous_facts{};

  Status status() const { return {code, std::string(value)}; }
  // The credit that the event has used.
  uint64_t cost() const {
    return KVH_EVENT_COST + key.size() + value.size() + previous_value.size();
  }
};

// Appends a change or a progress mark as the JSON object that the HTTP API sends.
inline void append_event_json(std::string& out, const EventView& event) {
  if (event.type == EventType::kPut) {
    append_bytes_member(out += R"({"type":"put",)", "key", event.key);
    append_bytes_member(out += ',', "value", event.value);
  } else if (event.type == EventType::kDelete) {
    append_bytes_member(out += R"({"type":"delete",)", "key", event.key);
  } else if (event.type == EventType::kDeleteRange) {
    append_bytes_member(out += R"({"type":"delete_range",)", "key", event.key);
    if (event.has_end) append_bytes_member(out += ',', "end", event.value);
  } else {
    out += R"({"type":"progress")";
  }
  (out += R"(,"version":)") += std::to_string(event.version);
  if (event.expires_at_ms != 0)
    (out += R"(,"expires_at_ms":)") += std::to_string(event.expires_at_ms);
  if (event.time_ms != 0) (out += R"(,"time_ms":)") += std::to_string(event.time_ms);
  if (event.previous_version != 0) {
    append_bytes_member(out += R"(,"previous":{)", "value", event.previous_value);
    (out += R"(,"version":)") += std::to_string(event.previous_version);
    if (event.previous_expires_at_ms != 0)
      (out += R"(,"expires_at_ms":)") += std::to_string(event.previous_expires_at_ms);
    out += '}';
  }
  out += event.is_last_of_batch ? "}" : R"(,"more":true})";
}

struct WatchRequest {
  RangeRequest range;
  std::optional<uint64_t> from{};  // exclusive; without it, the node's newest version
  uint64_t credit = 64 << 10;      // bytes
  bool previous = false;           // events carry the replaced value; it needs [history] retention
};

class Watch {
 public:
  // An exception ends the watch.
  using OnEvents = std::function<void(std::span<const EventView>)>;

  Watch(Store store, OnEvents on_events)
      : store_(*store.table()), on_events_(std::move(on_events)) {}
  ~Watch() {
    if (id_ != 0) store_.watch_close(store_.self, session_, id_);
  }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  // Call it once.
  Status open(const Call& call, const WatchRequest& request) {
    if (!KVH_HAS(&store_, kvh_store, watch_drain)) {
      return {StatusCode::NOT_SUPPORTED, "a watch needs plugin ABI 1.1; upgrade kvhost"};
    }
    if ((request.previous && !KVH_HAS(&store_, kvh_store, history_floor)) ||
        (call.is_tracked && !KVH_HAS(&store_, kvh_store, track))) {
      return {StatusCode::NOT_SUPPORTED,
              "previous values and revisions need plugin ABI 1.2; upgrade kvhost"};
    }
    session_ = call.session;
    const kvh_call raw_call = call.to_abi();
    kvh_range range = request.range.to_abi();
    if (request.previous) range.flags |= KVH_RANGE_PREVIOUS;
    kvh_error error = detail::make_error();
    return detail::read_status(
        store_.watch_open(store_.self, &raw_call, &range, request.from.value_or(KVH_WATCH_NOW),
                          request.credit, {&deliver, this}, &id_, &error),
        &error);
  }
  // Return the cost of the events once they are processed, or the watch pauses.
  void add_credit(uint64_t bytes) const { store_.watch_credit(store_.self, session_, id_, bytes); }
  // Makes the watch catch up, deliver a progress mark and end with DRAINING.
  void drain() const { store_.watch_drain(store_.self, session_, id_); }
  // Asks for a progress mark as soon as the watch has caught up. Before ABI 1.2 it comes late.
  void request_progress() const {
    if (KVH_HAS(&store_, kvh_store, watch_progress)) {
      store_.watch_progress(store_.self, session_, id_);
    }
  }

 private:
  static int32_t deliver(void* self, const kvh_watch_event* events, uint64_t count,
                         uint64_t stride) noexcept {
    return detail::guarded(nullptr, "on_events", [&]() -> int32_t {
      thread_local std::vector<EventView> spare;
      std::vector<EventView> views = std::move(spare);
      views.clear();
      for (uint64_t i = 0; i < count; ++i) {
        const kvh_watch_event& event = *detail::strided_at(events, stride, i);
        views.push_back({static_cast<EventType>(event.type), detail::to_view(event.key),
                         detail::to_view(event.value), event.version, event.expires_at_ms,
                         (event.flags & KVH_EVENT_TO_END) == 0, (event.flags & KVH_EVENT_MORE) == 0,
                         static_cast<StatusCode>(event.status)});
        if (!KVH_COVERS(&event, kvh_watch_event, previous_facts)) continue;
        EventView& view = views.back();
        view.time_ms = event.time_ms;
        view.batch_version = event.batch_version;
        view.previous_version = event.previous_version;
        view.previous_expires_at_ms = event.previous_expires_at_ms;
        view.previous_value = detail::to_view(event.previous_value);
        view.facts = event.facts;
        view.previous_facts = event.previous_facts;
      }
      static_cast<Watch*>(self)->on_events_(views);
      spare = std::move(views);
      return KVH_OK;
    });
  }

  const kvh_store& store_;
  const OnEvents on_events_;
  uint64_t session_ = 0;
  uint64_t id_ = 0;
};

class BufferedWatch {
 public:
  // Appends one event to the buffer. It does not get the event kEnd.
  using Encode = std::function<void(const EventView&, std::string&)>;
  struct Taken {
    std::string bytes;
    uint64_t version = 0;  // of the last event; see kEnd
    uint64_t cost = 0;     // pass it to add_credit()
    bool has_begun = false;
    Status end;  // why the watch has ended after these bytes; OK while it continues
  };

  // `notify` is called when there is something to take, and then not again before take().
  BufferedWatch(Store store, Encode encode, std::function<void()> notify)
      : encode_(std::move(encode)),
        notify_(std::move(notify)),
        watch_(store, [this](std::span<const EventView> events) { append(events); }) {}

  Status open(const Call& call, const WatchRequest& request) { return watch_.open(call, request); }
  void add_credit(uint64_t bytes) const { watch_.add_credit(bytes); }
  void drain() const { watch_.drain(); }
  void request_progress() const { watch_.request_progress(); }
  Taken take() {
    const std::lock_guard lock(mutex_);
    is_notified_ = false;
    return std::exchange(ready_, {{}, ready_.version, 0, ready_.has_begun, ready_.end});
  }

 private:
  void append(std::span<const EventView> events) {
    std::unique_lock lock(mutex_);
    const std::size_t whole_bytes = ready_.bytes.size();
    try {
      for (const EventView& event : events) {
        ready_.has_begun = ready_.has_begun || event.type == EventType::kBegin;
        ready_.cost += event.cost();
        event.type == EventType::kEnd ? end(event) : encode_(event, ready_.bytes);
      }
    } catch (...) {
      // A part of a batch must not be passed on.
      ready_.bytes.resize(whole_bytes);
      throw;
    }
    ready_.version = events.back().version;
    if (std::exchange(is_notified_, true)) return;
    lock.unlock();
    notify_();
  }
  void end(const EventView& event) {
    ready_.end = event.status();
    // The store needs the memory back, and the consumer resumes from what it has taken.
    if (event.code == StatusCode::OVERLOADED) std::string().swap(ready_.bytes);
  }

  const Encode encode_;
  const std::function<void()> notify_;
  std::mutex mutex_;
  Taken ready_;
  bool is_notified_ = false;
  Watch watch_;  // closes before the other members are destroyed
};

}  // namespace kvhost
