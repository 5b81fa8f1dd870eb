// A watch for a call's own use, whose events it takes one at a time. New events wake the call.
//
// Threads:   the call's loop.
// Lifetime:  it must not outlive its call.
// Errors:    those that end a watch of the store, except the loss of the quorum.
#pragma once

#include <deque>

#include "api/watch_feed.hpp"
#include "rpc/rpc.hpp"

namespace kvhost::etcd {

class EventQueue {
 public:
  EventQueue(Rpc& rpc, const KeyRange& range, uint64_t after, EventFilter filter = {})
      : rpc_(rpc),
        feed_(rpc.store(), filter, [&rpc] { rpc.signal(); }),
        failure_(feed_.open(rpc.call(), range, after, false)) {}

  // Returns false if there is no event yet.
  Result<bool> try_take(mvccpb::Event& event) {
    if (events_.empty()) KVHOST_TRY(refill());
    if (events_.empty()) return false;
    event = std::move(events_.front());
    events_.pop_front();
    return true;
  }

 private:
  Status refill() {
    KVHOST_TRY(failure_);
    WatchFeed::Collected collected = feed_.collect();
    for (RevisionEvents& revision : collected.revisions) {
      for (mvccpb::Event& event : revision.events) events_.push_back(std::move(event));
      feed_.watch().add_credit(revision.cost);
    }
    failure_ = can_resume(collected.end) ? feed_.resume(rpc_.call()) : collected.end;
    return events_.empty() ? failure_ : Status();
  }

  Rpc& rpc_;
  WatchFeed feed_;
  Status failure_;
  std::deque<mvccpb::Event> events_;
};

}  // namespace kvhost::etcd
