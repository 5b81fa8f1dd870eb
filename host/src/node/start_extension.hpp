// Extends the service manager's start timeout for as long as the start makes progress. A long
// recovery may then take any time, while a start that hangs still times out.
//
// Threads:   its own, until it is destroyed.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>
#include <thread>

namespace kvhost::host {

class StartExtension {
 public:
  using Notify = std::function<void(std::string_view)>;

  // Reports to NOTIFY_SOCKET, and takes the CPU time of the process for progress.
  StartExtension();
  // Notifies immediately, and after each interval at whose end `has_progressed` returns true.
  StartExtension(std::chrono::milliseconds interval, std::function<bool()> has_progressed,
                 Notify notify);

 private:
  std::jthread thread_;
};

}  // namespace kvhost::host
