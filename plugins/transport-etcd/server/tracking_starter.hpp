// Makes the transport's key space a tracked one as soon as the cluster can, and again if a restore
// has undone that. It does not wait for a client, because other transports write to the space too.
//
// Threads:   its loop's, but the constructor may run before the loop starts.
// Lifetime:  the loop must live while is_busy().
// Errors:    it keeps trying, and logs a failure that lasts.
#pragma once

#include <cstdint>

#include "kvhost/net_connection.hpp"
#include "server/environment.hpp"

namespace kvhost::etcd {

// The call for Tracking::track() that needs no client.
Call tracking_call(const Environment& environment, uint64_t now_ns);

class TrackingStarter final : private NetTask {
 public:
  TrackingStarter(const Environment& environment, NetLoop& loop);
  ~TrackingStarter() override = default;

  // Starts an attempt if one is due, and returns the time of the next check.
  uint64_t check();
  bool is_busy() const { return is_busy_; }

 private:
  void on_loop() noexcept override;

  const Environment& environment_;
  NetLoop& loop_;
  Status result_;
  uint64_t next_check_ns_ = 0;
  int failures_ = 0;
  bool is_busy_ = false;
};

}  // namespace kvhost::etcd
