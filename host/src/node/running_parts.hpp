// The policy, transports, exporters, services and filters of a node: the parts that can be replaced
// while it runs. A part that has been replaced or removed is retired. It finishes its work in the
// background, so that the control thread never waits for a client.
//
// Threads:   the control thread; for_each() on any.
// Lifetime:  the node shuts the parts down kind by kind before it destroys this.
// Errors:    a drain that fails is logged.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string_view>
#include <vector>

#include "node/part.hpp"

namespace kvhost::host {

class RunningParts {
 public:
  using TimePoint = ComponentInstance::TimePoint;

  RunningParts(const NodeSettings& settings, ComponentLog& log) : settings_(settings), log_(log) {}

  // In the order in which they were started. An empty kind means all kinds.
  std::vector<Part*> of_kind(std::string_view kind) const;
  // Calls `visit(Part&)`. No part is retired meanwhile.
  template <typename Visit>
  void for_each(std::string_view kind, Visit visit) const {
    const std::shared_lock lock(mutex_);
    for (Part* const part : of_kind(kind)) visit(*part);
  }

  // Puts a started part in the place of `old`. Either may be null.
  void replace(const Part* old, std::unique_ptr<Part> next);
  // Notifies the services that have not been told yet.
  void set_leader(bool is_leader);
  // Drains, stops and destroys the retired parts that are ready for it.
  void advance_retired();

  // The steps of a shutdown, which include the retired parts.
  void begin_drain(std::string_view kind, TimePoint deadline);
  void await_drain(std::string_view kind, TimePoint deadline);
  void stop(std::string_view kind, TimePoint deadline);
  // After the engine has closed.
  void destroy_all(TimePoint deadline);

 private:
  struct Retired {
    std::unique_ptr<Part> part;
    TimePoint drain_at;                  // unless its last client leaves sooner
    std::optional<TimePoint> stop_at{};  // set when the drain begins
  };

  // Returns true when the part has stopped.
  bool advance(Retired& retired);
  void begin_drain(Retired& retired, TimePoint deadline);
  void stop(Part& part, TimePoint deadline);

  const NodeSettings& settings_;
  ComponentLog& log_;
  mutable std::shared_mutex mutex_;
  std::vector<std::unique_ptr<Part>> parts_;
  std::vector<Retired> retired_;
};

}  // namespace kvhost::host
