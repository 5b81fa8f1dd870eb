// Turns a watch of the store into etcd's events: one for each key of a revision, filtered as the
// client has asked.
//
// Threads:   the store's thread converts the events, and the owner's thread calls the rest.
// Lifetime:  as Watch. `notify` is called when there is something to collect, and then not again
//            before collect().
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "api/keys.hpp"
#include "kvhost/watch.hpp"

namespace kvhost::etcd {

// All events up to `revision` have been delivered with this one. A progress mark has no events.
struct RevisionEvents {
  uint64_t revision = 0;
  uint64_t cost = 0;  // the credit that it has used
  std::vector<mvccpb::Event> events{};
};

struct EventFilter {
  static EventFilter of(const pb::WatchCreateRequest& request);
  // `batch` has the changes of one batch.
  RevisionEvents apply(std::span<const EventView> batch) const;

  uint64_t first_revision = 0;
  bool wants_puts = true;
  bool wants_deletes = true;
};

// The store ends its watches while the node has no quorum, but etcd's wait for the quorum.
inline bool can_resume(const Status& end) { return end.code() == StatusCode::NO_QUORUM; }

class WatchFeed {
 public:
  struct Collected {
    std::vector<RevisionEvents> revisions;
    Status end;          // why the watch has ended after them
    uint64_t floor = 0;  // with COMPACTED: see KVH_WATCH_END
  };

  WatchFeed(Store store, EventFilter filter, std::function<void()> notify);

  // Delivers the revisions after `from`.
  Status open(const Call& call, const KeyRange& range, uint64_t from, bool wants_previous);
  // Continues after the last revision of a watch that has ended, with its whole credit. It skips
  // the revisions up to `unwanted`.
  Status resume(const Call& call, uint64_t unwanted = 0);
  Watch& watch() { return *watch_; }
  Collected collect();

 private:
  Status open_at_position(const Call& call);
  void deliver(std::span<const EventView> events);

  const Store store_;
  const EventFilter filter_;
  const std::function<void()> notify_;
  std::string key_;
  std::string range_end_;
  uint64_t position_ = 0;
  bool wants_previous_ = false;
  std::mutex mutex_;
  Collected ready_;
  bool is_notified_ = false;
  std::unique_ptr<Watch> watch_;  // closes before the other members are destroyed
};

}  // namespace kvhost::etcd
