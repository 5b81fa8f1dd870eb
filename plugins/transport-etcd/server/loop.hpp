// One I/O thread. At the end of each turn, it runs the calls that can continue, and then writes the
// output of the connections that have changed.
//
// Threads:   its own.
// Lifetime:  as NetLoop.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <unordered_map>

#include "kvhost/net_connection.hpp"
#include "rpc/errors.hpp"
#include "server/cluster_view.hpp"
#include "server/environment.hpp"
#include "server/routine.hpp"
#include "server/tracking_starter.hpp"

namespace kvhost::etcd {

class Connection;
struct Method;

struct HeldBytes {
  uint64_t input = 0;
  uint64_t output = 0;
  uint64_t replies = 0;   // the part of the output that does not belong to streams
  uint64_t requests = 0;  // of calls in flight, which the store counts once they reach it

  bool operator==(const HeldBytes&) const = default;
};

class Loop final : public NetLoop {
 public:
  explicit Loop(const Environment& environment) : environment_(environment) {}

  const Environment& environment() const { return environment_; }
  // Makes this loop keep the space tracked. Call it before the loop starts.
  void start_tracking();
  // It may be a tenth of a second old.
  const ClusterView& cluster();
  const ClusterView& refresh_cluster();
  void count(const Method& method, GrpcCode code, uint64_t started_ns);

  void add_changed(std::shared_ptr<Connection> connection);
  // Does the work of a turn's end. Use it in callbacks that no turn may follow.
  void run_pending();

 private:
  friend class Routine;
  struct MethodSeries {
    std::optional<Series> durations;
    std::array<std::optional<Series>, kGrpcCodes> requests;
  };

  uint64_t on_turn_end() override;
  bool is_busy() const override { return starter_ != nullptr && starter_->is_busy(); }
  void add_ready(Routine& routine) noexcept;

  const Environment& environment_;
  Routine* first_ready_ = nullptr;
  Routine* last_ready_ = nullptr;
  Routine::Alarms alarms_;
  std::shared_ptr<Connection> first_changed_;
  ClusterView cluster_;
  uint64_t cluster_expiry_ns_ = 0;
  std::unordered_map<const Method*, MethodSeries> series_;
  std::unique_ptr<TrackingStarter> starter_;
};

}  // namespace kvhost::etcd
