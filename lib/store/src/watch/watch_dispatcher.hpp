// Delivers the history's changes to watchers. It reads each new page once, for all watchers that
// keep up. A watcher that starts in the past or runs out of credit is behind, and reads the history
// by itself until it has caught up. The PageLoader does those of its reads that need the disk.
//
// 1. A watcher is offered each change once, by the shared read or by its own.
// 2. A progress mark names a position up to which the watcher has got everything.
// 3. A page holds whole batches and is delivered in one call, so no batch is split.
//
// Threads:   the hub's thread.
// Lifetime:  borrows its dependencies.
// Errors:    each ends one watch with a last event.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "access/authorizer.hpp"
#include "request/store_counters.hpp"
#include "request/store_settings.hpp"
#include "watch/page_loader.hpp"
#include "watch/watcher_index.hpp"

namespace kvhost::host {

class WatchDispatcher {
 public:
  using WatcherRef = std::shared_ptr<Watcher>;
  enum class Round : uint8_t {
    kIdle,     // nothing is new
    kNoMatch,  // it has read all that was new, and no watcher wanted any of it
    kBusy,
  };

  // Large deliveries pause while watchers have overdrawn their credit by max_watch_overdraft_bytes.
  WatchDispatcher(const ChangeSource& source, const Authorizer& authorizer, StoreCounters& counters,
                  const StoreSettings& settings)
      : source_(source),
        history_(source.memory()),
        loader_(source, settings.max_answer_bytes),
        authorizer_(authorizer),
        counters_(counters),
        max_overdraft_bytes_(settings.max_watch_overdraft_bytes),
        position_(history_.last_version()) {}

  uint64_t position() const { return position_; }
  // For a watcher that is new, draining or closed.
  void attend(const WatcherRef& watcher);
  // Reads one new page, and one page for each watcher that is behind and has credit.
  Round dispatch();
  // Once a second: sends progress marks, and ends the watches that cannot continue.
  void tick();
  void end_all(const Status& why);

 private:
  Round dispatch_new_page();
  bool catch_up(const WatcherRef& watcher);
  void load(const WatcherRef& watcher, Watcher::Load kind);
  void continue_with(const LoadedPage& loaded);
  // Offers the queued events, which reach up to `version`. Returns whether the watcher is still
  // behind and can advance further.
  bool advance(Watcher& watcher, uint64_t version);
  void begin(Watcher& watcher);
  void fall_behind(const WatcherRef& watcher, uint64_t position);
  // Delivers the queued events. Returns false, and drops them, if the watcher must wait.
  bool offer(Watcher& watcher);
  void deliver(Watcher& watcher);
  // After COMPACTED, a new watch can start from `oldest_version`.
  void end(Watcher& watcher, const Status& why, uint64_t oldest_version = 0);
  uint64_t position_of(const Watcher& watcher) const;

  const ChangeSource& source_;
  const engine::ChangeHistory& history_;
  PageLoader loader_;
  const Authorizer& authorizer_;
  StoreCounters& counters_;
  const uint64_t max_overdraft_bytes_;
  uint64_t position_;
  uint64_t now_ns_ = 0;
  WatcherIndex index_;
  std::vector<WatcherRef> behind_;
  std::vector<WatcherRef> matched_;
  engine::ChangeHistory::Page page_;
  bool has_closed_watchers_ = false;
  bool is_short_of_memory_ = false;
};

}  // namespace kvhost::host
