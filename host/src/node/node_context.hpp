// What the owners of a node share: its configuration, its log and the host's services.
//
// Threads:   `settings` belongs to the control thread, because a reload replaces it. Any thread may
//            use the rest.
// Lifetime:  it outlives the owners. The store is constructed after them, so their constructors and
//            destructors must not use it.
#pragma once

#include <chrono>
#include <string>

#include "config/node_settings.hpp"
#include "entry/store_facade.hpp"
#include "logging/log.hpp"
#include "node/control_queue.hpp"
#include "node/node_plan.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

using Deadline = std::chrono::steady_clock::time_point;

struct NodeContext {
  // Takes the request and the settings out of `parts`.
  NodeContext(NodeParts& parts, Log& process_log, ControlQueue& queue, StoreFacade& facade);

  StoreSettings store_settings() const;
  // Begins the shutdown. Returns false if the node is stopping already.
  bool request_stop() const;

  Log& log;
  ComponentLog node_log;
  ControlQueue& control;
  StoreFacade& store;
  const ConfigRequest request;
  NodeSettings settings;
  const std::string id;
  HostServices services;
};

}  // namespace kvhost::host
