// What the node tells of itself beside its data: its part in replication, and whether it writes.
//
// Threads:   any. The store is asked on a thread of the host's that may wait: a strategy that is
//            busy takes its time to answer.
// Lifetime:  the store is not asked after stop().
// Errors:    none; where the node does not answer, what it told last goes on.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "kvhost/context.hpp"
#include "kvhost/store.hpp"
#include "server/sentinel_view.hpp"

namespace kvhost::resp {

class NodeStatus {
 public:
  struct Facts {
    bool has_peers = false;
    bool takes_writes = true;

    // Out of the store's section "status".
    static Facts read(std::string_view status);
  };

  // The node's durability as a value of Redis's appendfsync.
  static std::string_view sync_policy(const kvh_store& store);

  // Each look also refreshes `sentinel`, which must live until stop().
  NodeStatus(const kvh_store& store, Executor executor, const SentinelView& sentinel);
  ~NodeStatus() { stop(); }
  NodeStatus(const NodeStatus&) = delete;
  NodeStatus& operator=(const NodeStatus&) = delete;

  // As they were a second or two ago; those of a node alone until the first answer is there.
  Facts facts() const;
  // Has the store asked, at most about once a second. `now_ns`: CLOCK_MONOTONIC.
  void look(uint64_t now_ns);
  // Waits for an answer that is on its way.
  void stop();

 private:
  struct Shared;

  const Executor executor_;
  const std::shared_ptr<Shared> shared_;
  std::atomic<uint64_t> next_ns_{0};
};

}  // namespace kvhost::resp
