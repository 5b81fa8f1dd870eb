// A DiskMonitor on a real node: it connects the monitor to the engine, the state machine and the
// clocks, and runs each of the monitor's steps on a thread.
//
// Threads:   the control thread.
// Lifetime:  open it before the strategy is attached, and start it afterwards. Call stop() before
//            the strategy stops, and release() between that and closing the engine. Destroy it
//            after the engine is closed, which ends a scrub.
// Errors:    open() fails as DiskMonitor::open() does.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <thread>

#include "kvhost/datadir/saved_section.hpp"
#include "kvhost/healing/disk_monitor.hpp"

namespace kvhost::host {

class LiveMonitor {
 public:
  struct Parts {
    engine::Engine& engine;
    // None on a standalone node, and if the strategy has no peers.
    std::optional<RunningStrategy> strategy;
    engine::Logger& log;
    // These two are as in MonitoredNode.
    std::function<bool()> stop_node;
    std::function<bool()> plugin_hangs;
  };
  static Result<std::unique_ptr<LiveMonitor>> open(Parts parts, DiskMonitor::Settings settings,
                                                   RejoinStart start);

  DiskMonitor& monitor() { return *monitor_; }
  void start();
  void stop() { looks_ = {}; }
  void release();

 private:
  std::unique_ptr<MonitoredNode> node_;
  std::unique_ptr<DiskMonitor> monitor_;
  std::jthread looks_;
  std::jthread beats_;
  std::jthread reads_;
};

}  // namespace kvhost::host
