// The service Watch: one stream with all its watches.
//
// A client resumes each watch after the revision of the stream's last progress notification. So the
// notification for revision R follows every event up to R, and precedes every later one. While it
// is due, the stream holds back later events and reads no requests.
#include <algorithm>
#include <deque>
#include <map>
#include <mutex>

#include "api/handlers.hpp"
#include "api/watcher.hpp"

namespace kvhost::etcd {
namespace {

constexpr int64_t kNoWatchId = -1;
constexpr uint64_t kNoProgressDue = UINT64_MAX;
constexpr std::size_t kMostUnsentWatchBytes = 64 << 10;
// Leaves most of the node's watches to other clients.
constexpr std::size_t kMostWatchesOfStream = 16'384;

class WatchStream {
 public:
  explicit WatchStream(Rpc& rpc) : rpc_(rpc) {}

  // Does all that can be done now. A failure ends the stream.
  Status advance() {
    KVHOST_TRY(rpc_.check_wanted());
    KVHOST_TRY(collect());
    tick();
    for (;;) {
      KVHOST_TRY(read_requests());
      KVHOST_TRY(write_events());
      if (!can_answer_progress()) break;
      KVHOST_TRY(answer_progress());
    }
    rpc_.set_buffered(queued_bytes_);
    return rpc_.check_may_wait();
  }
  uint64_t next_tick_ns() const { return next_tick_ns_; }
  // Whether no response can follow. Patroni ignores a cancellation, and would keep a stale cache
  // for as long as its stream stayed open.
  bool is_over() const { return watchers_.empty() && rpc_.has_received_all(); }

 private:
  bool has_space() const { return rpc_.output.size() < kMostUnsentWatchBytes; }
  Watcher* find(int64_t id) {
    const auto found = watchers_.find(id);
    return found == watchers_.end() ? nullptr : &found->second;
  }
  void list(int64_t id, Watcher& watcher) {
    if (!std::exchange(watcher.is_listed, true)) writable_.push_back(id);
  }
  pb::WatchResponse make_response(int64_t id, uint64_t revision) const {
    pb::WatchResponse response;
    rpc_.fill_header(*response.mutable_header(), revision);
    response.set_watch_id(id);
    return response;
  }

  // Any thread.
  void notify(int64_t id) {
    {
      const std::lock_guard lock(mutex_);
      notified_.push_back(id);
    }
    rpc_.signal();
  }

  // Clients give up a watch that is cancelled, but resume the watches of a stream that is
  // unavailable. Only the error `no leader` makes them give up a stream.
  Status stream_failure(const Status& why) const {
    if (why.code() == StatusCode::UNAUTHENTICATED ||
        (why.code() == StatusCode::NO_QUORUM && rpc_.head.requires_leader)) {
      return why;
    }
    return ApiError{GrpcCode::kUnavailable, why.message()}.status();
  }
  static bool concerns_one_watch(const Status& status) {
    return status.code() == StatusCode::COMPACTED || status.code() == StatusCode::FORBIDDEN ||
           status.code() == StatusCode::TOO_LARGE;
  }

  Status collect() {
    std::unique_lock lock(mutex_);
    const std::vector<int64_t> ids = std::exchange(notified_, {});
    lock.unlock();
    for (const int64_t id : ids) {
      Watcher* const watcher = find(id);
      if (watcher == nullptr) continue;
      watcher->collect();
      list(id, *watcher);
      const Status& end = watcher->end();
      if (!end.is_ok() && !concerns_one_watch(end) && !can_resume(end)) return stream_failure(end);
    }
    return {};
  }

  void tick() {
    if (rpc_.loop().now_ns() < next_tick_ns_) return;
    next_tick_ns_ = rpc_.loop().now_ns() + rpc_.environment().options.progress_interval_ns;
    const uint64_t now = rpc_.tracking().last_revision();
    for (auto& [id, watcher] : watchers_) {
      watcher.tick(now);
      if (!watcher.is_queue_empty()) list(id, watcher);
    }
  }

  Status read_requests() {
    pb::WatchRequest request;
    while (progress_due_ == kNoProgressDue && has_space()) {
      KVHOST_TRY_ASSIGN(const bool has_arrived, rpc_.try_receive(request));
      if (!has_arrived) break;
      if (request.has_create_request()) {
        KVHOST_TRY(create(request.create_request()));
      } else if (request.has_cancel_request()) {
        KVHOST_TRY(cancel(request.cancel_request().watch_id()));
      } else if (request.has_progress_request()) {
        request_progress();
      }
    }
    return {};
  }

  Status refuse(const std::string& reason) {
    pb::WatchResponse response = make_response(kNoWatchId, rpc_.tracking().last_revision());
    response.set_created(true);
    response.set_canceled(true);
    response.set_cancel_reason(reason);
    return rpc_.send(response);
  }

  Status create(const pb::WatchCreateRequest& request) {
    KeyRange range = KeyRange::of(request);
    if (range.key.empty()) range.key = kZeroByte;
    if (range.is_empty()) return refuse("mvcc: watcher range is empty");
    int64_t id = request.watch_id();
    if (id == 0) {
      while (watchers_.contains(next_id_)) ++next_id_;
      id = next_id_++;
    } else if (watchers_.contains(id)) {
      return refuse("mvcc: duplicate watch ID provided on the WatchStream");
    }
    if (watchers_.size() >= kMostWatchesOfStream) {
      return refuse("a stream can have at most " + std::to_string(kMostWatchesOfStream) +
                    " watches");
    }
    const uint64_t now = rpc_.tracking().last_revision();
    Watcher& watcher =
        watchers_.try_emplace(id, rpc_, id, request, queued_bytes_, [this, id] { notify(id); })
            .first->second;
    if (const Status opened = watcher.open(range, request.prev_kv(), now); !opened.is_ok()) {
      watchers_.erase(id);
      return concerns_one_watch(opened) ? refuse(cancel_reason_of(opened)) : stream_failure(opened);
    }
    list(id, watcher);
    if (request.progress_notify() && next_tick_ns_ == UINT64_MAX) {
      next_tick_ns_ = rpc_.loop().now_ns() + rpc_.environment().options.progress_interval_ns;
    }
    pb::WatchResponse response = make_response(id, now);
    response.set_created(true);
    return rpc_.send(response);
  }

  Status cancel(int64_t id) {
    if (watchers_.erase(id) == 0) return {};
    pb::WatchResponse response = make_response(id, rpc_.tracking().last_revision());
    response.set_canceled(true);
    return rpc_.send(response);
  }

  // As in etcd, the request gets no answer while a watch waits for its start.
  void request_progress() {
    const uint64_t now = rpc_.tracking().last_revision();
    if (!std::ranges::all_of(watchers_,
                             [&](const auto& one) { return one.second.can_report(now); }))
      return;
    progress_due_ = now;
    for (auto& [id, watcher] : watchers_) watcher.seek(now);
  }

  Status write_events() {
    while (!writable_.empty() && has_space()) {
      const int64_t id = writable_.front();
      writable_.pop_front();
      Watcher* const watcher = find(id);
      if (watcher == nullptr) continue;
      watcher->is_listed = false;
      if (watcher->can_write(progress_due_)) {
        KVHOST_TRY(watcher->write(progress_due_));
        list(id, *watcher);
      } else if (watcher->is_resumable() && watcher->is_queue_empty()) {
        watcher->resume();
        const Status& end = watcher->end();
        if (!end.is_ok() && !concerns_one_watch(end)) return stream_failure(end);
        list(id, *watcher);
      } else if (!watcher->end().is_ok() && watcher->is_queue_empty()) {
        KVHOST_TRY(watcher->write_end());
        watchers_.erase(id);
      }
    }
    return {};
  }

  bool can_answer_progress() const {
    const auto has_passed = [&](const auto& one) { return one.second.has_passed(progress_due_); };
    return progress_due_ != kNoProgressDue && std::ranges::all_of(watchers_, has_passed);
  }

  Status answer_progress() {
    for (auto& [id, watcher] : watchers_) {
      if (!watcher.is_queue_empty()) list(id, watcher);
    }
    return rpc_.send(make_response(kNoWatchId, std::exchange(progress_due_, kNoProgressDue)));
  }

  Rpc& rpc_;
  std::mutex mutex_;
  std::vector<int64_t> notified_;
  std::deque<int64_t> writable_;
  uint64_t queued_bytes_ = 0;
  uint64_t progress_due_ = kNoProgressDue;
  uint64_t next_tick_ns_ = UINT64_MAX;
  int64_t next_id_ = 0;
  std::map<int64_t, Watcher> watchers_;  // close before the other members are destroyed
};

}  // namespace

Task serve_watch(Rpc& rpc) {
  rpc.send_head();
  WatchStream stream(rpc);
  for (;;) {
    KVHOST_CO_TRY(stream.advance());
    if (stream.is_over()) co_return {};
    co_await rpc.idle(stream.next_tick_ns());
  }
}

}  // namespace kvhost::etcd
