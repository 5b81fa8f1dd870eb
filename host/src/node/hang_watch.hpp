// Notices the calls into plugins that do not return, or are never completed.
//
// Twice a second, a thread compares the open calls (support/watched_call.hpp) with its last look. A
// call's age grows only by the time in which it could have made progress: by its CPU time while
// its thread can run, and by one interval while it sleeps. A paused, frozen or overloaded machine
// therefore adds almost nothing.
//
//   after 1 s       the host stops asking the component for its status
//   after 5 s       the call is logged, and `doctor` names it; if clients wait for its thread, the
//                   node is not ready. Unless it may block, it is a fault and gets a backtrace.
//   after `limit`   such a call of a transport, filter, authenticator or strategy fails liveness.
//                   Time in which a thread of the process is stuck on a disk does not count,
//                   because the call may wait for that thread, and a restart would not help.
//
// The same thread feeds systemd's watchdog, for as long as the node is live.
//
// Threads:   its own, which calls no plugin and touches no disk; the accessors on any.
// Lifetime:  the components' logs must outlive it.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "crash/thread_sample.hpp"
#include "diagnosis/plugin_trouble.hpp"
#include "kvhost/detail/mutex.hpp"
#include "plugin/call_owner.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {

class HangWatch {
 public:
  // With a `limit` of 0, liveness never fails.
  explicit HangWatch(std::chrono::nanoseconds limit) : limit_(limit) {}

  void start();
  void stop() { thread_ = {}; }

  std::vector<std::string> not_ready_reasons() const;
  std::optional<std::string> liveness_failure() const;
  // The components with faults or hangs, including replaced ones that are still in a call.
  std::vector<support::PluginTrouble> troubles() const;

 private:
  using Duration = std::chrono::milliseconds;

  struct Hang {
    const CallOwner* owner;  // only for comparisons
    std::string text;
    bool ends_readiness;
    bool fails_liveness;
    bool is_allowed;
  };
  struct AgingCall {
    uint64_t serial = 0;
    Duration age{0};
    Duration age_without_disk{0};
  };
  struct WatchedThread {
    std::vector<AgingCall> calls;  // the outermost first
    std::optional<Duration> cpu_time;
    std::weak_ptr<CallOwner> logged;  // the owner whose hang is in the log
    bool has_logged_failure = false;
  };

  void look(bool is_on_time);
  void age_calls(const support::ThreadCalls& open, WatchedThread& thread, bool is_on_time) const;
  std::optional<Hang> examine(const support::ThreadCalls& open, WatchedThread& thread,
                              std::map<const CallOwner*, CallOwner::Delay>& delays) const;
  void look_at_disks();

  const std::chrono::nanoseconds limit_;
  // These belong to the thread.
  std::map<pid_t, WatchedThread> threads_;
  std::map<pid_t, Duration> disk_waiters_;  // with their CPU times
  bool is_disk_stuck_ = false;

  mutable detail::Mutex mutex_;
  std::vector<Hang> hangs_ KVHOST_GUARDED_BY(mutex_);
  std::jthread thread_;
};

}  // namespace kvhost::host
