// Makes the store calls of one event loop's turn a group (kvh_store.group_begin). The store often
// completes them while the group is submitted. The tasks that those completions post are kept here,
// so that their replies leave in the same turn and the loop does not wake itself.
//
// Threads:   the loop's, but keep() may be called on any thread.
// Lifetime:  a member of its NetLoop. A kept task must live until it has run.
// Errors:    none. Without a store, or before ABI 1.2, the calls are not grouped.
#pragma once

#include <atomic>
#include <optional>
#include <thread>
#include <utility>

#include "kvhost/abi/net.h"
#include "kvhost/store.hpp"

namespace kvhost::detail {

class TurnGroup {
 public:
  void set_store(std::optional<Store> store) { store_ = store; }

  // Requires that submit() follows in this turn.
  void begin() {
    if (store_ && !std::exchange(is_open_, true)) store_->begin_group();
  }
  // Returns whether tasks have run. They may have begun another group.
  bool submit() {
    if (!store_ || !std::exchange(is_open_, false)) return false;
    submitter_.store(std::this_thread::get_id(), std::memory_order_relaxed);
    store_->submit_group();
    submitter_.store({}, std::memory_order_relaxed);
    const bool has_tasks = first_ != nullptr;
    while (first_ != nullptr) {
      kvh_net_task* const task = std::exchange(first_, first_->next);
      task->run(task);
    }
    return has_tasks;
  }
  // Takes the task if the calling thread is submitting the group.
  bool keep(kvh_net_task& task) {
    if (submitter_.load(std::memory_order_relaxed) != std::this_thread::get_id()) return false;
    task.next = nullptr;
    (first_ == nullptr ? first_ : last_->next) = &task;
    last_ = &task;
    return true;
  }

 private:
  std::optional<Store> store_;
  bool is_open_ = false;
  std::atomic<std::thread::id> submitter_{};
  kvh_net_task* first_ = nullptr;
  kvh_net_task* last_ = nullptr;
};

}  // namespace kvhost::detail
