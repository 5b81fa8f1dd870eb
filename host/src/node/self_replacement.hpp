// Starts a node, and lets a member that finds its data corrupt ask for its replacement instead of
// exiting. kvhost/healing/rejoin_desk.hpp explains the protocol.
//
// Threads:   main.
// Lifetime:  it must outlive the node that it starts, whose scratch directory it then removes.
// Errors:    those of Node::start. A CORRUPTION also says why the node has not replaced itself.
#pragma once

#include <memory>
#include <string>

#include "logging/log.hpp"
#include "node/control_queue.hpp"
#include "node/node_plan.hpp"

namespace kvhost::host {

class Node;

// Marks an error of opening the database or the strategy's log that a replacement would fix.
Status mark_if_replaceable(const Status& status, uint64_t traits);

// Why the configuration or the strategy rules a replacement out, or nothing.
std::string configured_obstacle(const NodeSettings& settings, uint64_t traits,
                                bool names_other_strategy);

class SelfReplacement {
 public:
  SelfReplacement() = default;
  ~SelfReplacement();
  SelfReplacement(const SelfReplacement&) = delete;
  SelfReplacement& operator=(const SelfReplacement&) = delete;

  // Continues a replacement that has begun. Call it before anything reads the data directory.
  static Status resume(NodeParts& parts);
  Result<std::unique_ptr<Node>> start(NodeParts parts, Log& log, ControlQueue& control);
  // Call it once the node is destroyed.
  void clean_up();

 private:
  std::string scratch_;
  std::unique_ptr<engine::FileLock> lock_;  // of the real data directory
};

}  // namespace kvhost::host
