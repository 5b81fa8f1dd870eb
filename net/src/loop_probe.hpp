// Finds out whether every running loop makes progress, by posting a task to each.
//
// Threads:   any.
// Lifetime:  it outlives the loops. A context must not run again after remove().
// Errors:    add() and send() may throw std::bad_alloc, and the object stays usable.
#pragma once

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <map>
#include <mutex>

namespace kvhost::net {

class LoopProbe {
 public:
  void add(boost::asio::io_context& loop) {
    const std::lock_guard lock(mutex_);
    is_pending_.emplace(&loop, false);
  }
  void remove(boost::asio::io_context& loop) {
    const std::lock_guard lock(mutex_);
    is_pending_.erase(&loop);
  }

  // A loop that has not answered the last probe gets no second one.
  void send() {
    const std::lock_guard lock(mutex_);
    for (auto& entry : is_pending_) {
      if (entry.second) continue;
      boost::asio::post(*entry.first, [this, &entry] {
        const std::lock_guard later(mutex_);
        entry.second = false;
      });
      entry.second = true;
    }
  }
  bool have_all_answered() const {
    const std::lock_guard lock(mutex_);
    return std::none_of(is_pending_.begin(), is_pending_.end(),
                        [](const auto& entry) { return entry.second; });
  }

 private:
  mutable std::mutex mutex_;
  std::map<boost::asio::io_context*, bool> is_pending_;
};

}  // namespace kvhost::net
