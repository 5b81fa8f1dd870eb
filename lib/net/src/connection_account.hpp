// A connection's share of the memory budget, in an object that the store's reads can keep.
//
// Threads:   as ReplyAccount; the other functions on the connection's loop.
// Lifetime:  close() must precede the transport's release of the connection. The loop runs tasks in
//            order, so the connection then outlives this object's task.
#pragma once

#include <cstdint>

#include "kvhost/abi/net.h"
#include "memory_budget.hpp"
#include "support/reply_account.hpp"

namespace kvhost::net {

class Connection;

class ConnectionAccount final : public support::ReplyAccount, private kvh_net_task {
 public:
  ConnectionAccount(MemoryBudget& budget, Connection& connection);

  bool try_reserve(uint64_t bytes) override;
  void wait(uint64_t bytes, uint64_t deadline_ns, Resume resume) override;
  void release(uint64_t bytes) noexcept override;

  MemoryBudget::Share& share() { return share_; }
  // Call it at the end of a turn, after the connection's output has been counted.
  void settle() {
    if (arrived_bytes_ != 0) release_arrived();
  }
  void close();

 private:
  void on_loop();
  void release_arrived();

  MemoryBudget& budget_;
  Connection& connection_;
  MemoryBudget::Share share_;
  uint64_t released_bytes_ = 0;  // under the budget's lock; not 0 while the task is posted
  uint64_t arrived_bytes_ = 0;   // of the results that the transport handles in this turn
};

}  // namespace kvhost::net
