// The open watches of a store, and the thread that serves them.
//
// Threads:   any; start() and stop() on the control thread. Sinks run on the hub's thread.
// Lifetime:  borrows its dependencies until stop().
// Errors:    NOT_SUPPORTED without a history, and OVERLOADED at the limit. A watch ends with
//            NO_QUORUM when the node has been cut off from its cluster for a few seconds.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "watch/watch_dispatcher.hpp"

namespace kvhost::host {

class WatchHub {
 public:
  // Returns why this node does not learn of new writes, if it does not.
  using Obstacle = std::function<std::optional<std::string>()>;

  WatchHub(const StoreSettings& settings, const Authorizer& authorizer, StoreCounters& counters)
      : settings_(settings), authorizer_(authorizer), counters_(counters) {}
  ~WatchHub() { stop(); }
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  void start(const ChangeSource& source, Obstacle obstacle);
  // Ends all watches.
  void stop();

  // As the slots of kvh_store.
  Status open(const kvh_call& call, KeyInterval range, uint64_t from, uint64_t credit,
              bool wants_previous, kvh_watch_sink sink, uint64_t& id);
  void add_credit(uint64_t session, uint64_t id, uint64_t credit);
  void drain(uint64_t session, uint64_t id);
  void request_progress(uint64_t session, uint64_t id);
  void close(uint64_t session, uint64_t id) { close_between(session, id, id); }
  void close_session(uint64_t session) { close_between(session, 0, UINT64_MAX); }

 private:
  using WatcherRef = std::shared_ptr<Watcher>;

  void close_between(uint64_t session, uint64_t first_id, uint64_t last_id);
  void run();
  // Returns false when the hub stops.
  bool attend_changes(WatchDispatcher& dispatcher);
  void check_cluster(WatchDispatcher& dispatcher);

  const StoreSettings& settings_;
  const Authorizer& authorizer_;
  StoreCounters& counters_;
  const ChangeSource* source_ = nullptr;
  engine::ChangeHistory* history_ = nullptr;  // the source's
  Obstacle obstacle_;
  int obstructed_ticks_ = 0;
  std::thread thread_;

  std::mutex mutex_;
  std::map<std::pair<uint64_t, uint64_t>, WatcherRef> watchers_;  // by session and id
  std::vector<WatcherRef> changed_;
  uint64_t last_id_ = 0;
  uint64_t key_bytes_ = 0;
  Status refusal_{StatusCode::NOT_SUPPORTED,
                  "this node keeps no history of changes; set [watch] history above 0"};
  bool is_stopping_ = false;
};

}  // namespace kvhost::host
