// A running node: five owners and the store, and the order in which they start and stop.
//
// Threads:   the control thread, unless a function says otherwise.
// Lifetime:  the destructor stops what runs.
// Errors:    their exit codes are the status table's; a component that refuses to be created is
//            CONFIG_ERROR.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "metrics/node_metrics.hpp"
#include "node/access_owner.hpp"
#include "node/components_owner.hpp"
#include "node/encryption_owner.hpp"
#include "node/membership_owner.hpp"
#include "node/node_context.hpp"
#include "node/node_reload.hpp"
#include "node/node_watch.hpp"
#include "node/storage_owner.hpp"

namespace kvhost::host {

class Node {
 public:
  static Result<std::unique_ptr<Node>> start(NodeParts parts, Log& log, ControlQueue& control);
  // Creates every component and lets it go again: what only a component can say of its options.
  // Nothing is opened. `diagnostics` must hold no error, and receives the warnings.
  // `traits`, if given, receives those of the strategy, and shows that the node itself asks.
  static Status check(NodeParts parts, Log& log, Diagnostics& diagnostics,
                      uint64_t* traits = nullptr);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // What the store sees of the node. Any thread.
  const NodeOwners& owners() const { return owners_; }
  std::vector<ListeningAddress> addresses() const { return components_.addresses(); }
  std::chrono::nanoseconds drain_timeout() const { return context_.settings.drain_timeout; }

  Result<std::string> reload() { return reloader_.reload(); }
  // Drains at most until `deadline`, then stops and closes everything. Safe to repeat.
  Status shut_down(Deadline deadline);
  // Whether the node stops in order to start again with another strategy.
  bool restarts() const { return membership_.restarts(); }
  // Whether it stops because of its disk.
  RejoinEnd rejoin_end() const { return membership_.monitor().end(); }

 private:
  Node(NodeParts& parts, Log& log, ControlQueue& control);

  Status start_up(RejoinStart rejoin);
  Status open_replica(RejoinStart rejoin);
  // Runs five times a second, and after each reload.
  void look();
  // Any thread.
  void post_look();
  // Returns the time that it has taken.
  std::chrono::nanoseconds end_writes();

  NodeContext context_;
  MembershipOwner membership_;
  StorageOwner storage_;
  EncryptionOwner encryption_;
  AccessOwner access_;
  ComponentsOwner components_;
  Reloader reloader_;
  const NodeOwners owners_;
  // It follows the owners, because its destructor waits for commands that may still call them.
  StoreFacade store_;
  NodeMetrics metrics_;
  std::optional<NodeWatch> watch_;
  std::atomic<bool> is_look_posted_{false};
  bool is_down_ = false;
};

}  // namespace kvhost::host
