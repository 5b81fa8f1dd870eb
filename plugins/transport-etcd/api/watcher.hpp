// One watch of a client's stream: it queues its revisions and writes them as responses. The store
// gets its credit back only for what was written, so a client that does not read pauses the watch.
//
// Threads:   the call's loop. `notify` runs on the store's thread.
// Lifetime:  it must not outlive its call.
#pragma once

#include <deque>
#include <functional>

#include "api/watch_feed.hpp"
#include "rpc/rpc.hpp"

namespace kvhost::etcd {

class Watcher {
 public:
  // `queued_bytes` is the sum for the stream, which each watcher keeps up to date.
  Watcher(Rpc& rpc, int64_t id, const pb::WatchCreateRequest& request, uint64_t& queued_bytes,
          std::function<void()> notify);
  ~Watcher();
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  // `now` is the node's current revision.
  Status open(const KeyRange& range, bool wants_previous, uint64_t now);
  void collect();
  // Why the store has ended the watch, or OK.
  const Status& end() const { return end_; }
  bool is_resumable() const;
  // Replaces end() with the result of WatchFeed::resume(). Requires that the queue is empty.
  void resume();
  // Tells the client about end(). Requires that the queue is empty.
  Status write_end();

  bool is_queue_empty() const { return queue_.empty(); }
  bool can_write(uint64_t up_to) const {
    return !queue_.empty() && queue_.front().revision <= up_to;
  }
  // Writes one response, with no revision above `up_to`.
  Status write(uint64_t up_to);

  // A client resumes after the revision of a progress notification, so a watch that starts in the
  // future must not get one.
  bool can_report(uint64_t revision) const { return revision + 1 >= first_revision_; }
  // Whether all events up to `revision` were written.
  bool has_passed(uint64_t revision) const { return received_ >= revision && !can_write(revision); }
  // Makes has_passed() come true even if no event follows.
  void seek(uint64_t revision);
  // Begins an interval of progress_notify.
  void tick(uint64_t now);

  bool is_listed = false;  // for the stream's list of watchers that can write

 private:
  pb::WatchResponse make_response(uint64_t revision) const;
  Status write_fragments(pb::WatchResponse& whole);

  Rpc& rpc_;
  const int64_t id_;
  const uint64_t first_revision_;
  const bool wants_fragments_;
  const bool wants_progress_;
  uint64_t& stream_bytes_;
  std::deque<RevisionEvents> queue_;
  uint64_t received_ = 0;
  bool is_ahead_ = false;  // no write has reached first_revision_ yet
  bool is_idle_ = true;
  bool owes_progress_ = false;
  Status end_;
  uint64_t floor_ = 0;
  WatchFeed feed_;
};

}  // namespace kvhost::etcd
