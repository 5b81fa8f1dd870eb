// Reports the node's state to systemd, or to any supervisor that sets NOTIFY_SOCKET.
//
// Threads:   any.
// Errors:    ignored. The node works without a supervisor.
#pragma once

#include <chrono>
#include <string_view>

namespace kvhost::host {

// `state` is a line of the sd_notify protocol, such as "READY=1". Like sd_notify, it waits while
// the manager's queue is full.
void notify_service_manager(std::string_view state);

// Feeds the watchdog that a unit's WatchdogSec enables. Without one, it sends nothing.
class ServiceWatchdog {
 public:
  ServiceWatchdog();
  // Call it at least twice a second, from one thread.
  void report(bool is_live);

 private:
  std::chrono::microseconds interval_{0};
  std::chrono::steady_clock::time_point next_{};
};

}  // namespace kvhost::host
