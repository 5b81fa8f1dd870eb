// Where replies that are ready on other threads wait for their connection's thread. It owns the
// connection's session with the store: the session closes when the connection has gone and the last
// call is answered.
//
// Threads:   any, but take() and disconnect(): the connection's.
// Lifetime:  shared by the connection and every call under way.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "kvhost/abi/store.h"
#include "kvhost/detail/boundary.hpp"

namespace kvhost::tcp {

class ReplyBox {
 public:
  struct Ready {
    std::string frames;
    uint32_t count = 0;
  };

  // `session` is open in `store`; `wake` asks the connection's thread to take().
  ReplyBox(const kvh_store& store, uint64_t session, std::function<void()> wake)
      : store_(store), session_(session), wake_(std::move(wake)) {}
  ~ReplyBox() { store_.session_close(store_.self, session_); }
  ReplyBox(const ReplyBox&) = delete;
  ReplyBox& operator=(const ReplyBox&) = delete;

  const kvh_store& store() const { return store_; }
  uint64_t session() const { return session_; }
  // The features of the protocol that replies may use. They are set before the first request.
  uint32_t features() const { return features_; }
  void set_features(uint32_t features) { features_ = features; }

  void wake() const { wake_(); }
  void put(std::string_view frame) {
    {
      const std::lock_guard lock(mutex_);
      if (is_disconnected_) return;
      ready_.frames.append(frame);
      if (++ready_.count > 1) return;  // its thread has been woken and has not come yet
    }
    wake_();
  }
  // Memory for a reply could not be had: its request would stay unanswered, so the connection has
  // to end.
  void lose_reply() noexcept {
    has_lost_reply_ = true;
    detail::swallowed(wake_);
  }
  bool has_lost_reply() const { return has_lost_reply_; }
  // What is ready; `spare` lends its memory to what comes next.
  Ready take(std::string spare) {
    spare.clear();
    const std::lock_guard lock(mutex_);
    return std::exchange(ready_, Ready{std::move(spare), 0});
  }
  // The connection is gone: replies are dropped from now on.
  void disconnect() {
    const std::lock_guard lock(mutex_);
    is_disconnected_ = true;
  }

 private:
  const kvh_store& store_;
  const uint64_t session_;
  std::function<void()> wake_;
  uint32_t features_ = 0;
  std::mutex mutex_;
  Ready ready_;
  bool is_disconnected_ = false;
  std::atomic<bool> has_lost_reply_{false};
};

}  // namespace kvhost::tcp
