// A session in which the service runs the node's commands, and the signal that ends all its waits.
//
// Threads:   any. One command runs at a time.
// Errors:    those of the command, and CANCELLED after interrupt().
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <string>

#include "kvhost/store.hpp"
#include "precedence.hpp"

namespace kvhost::backup {

class NodeLink {
 public:
  explicit NodeLink(Store store) : store_(store) {}

  Status open() {
    KVHOST_TRY_ASSIGN(session_, store_.open_session("backup", {}));
    return {};
  }
  void close() {
    if (session_ != 0) store_.close_session(std::exchange(session_, 0));
  }
  // 0 until a cluster member has learned the time from its peers.
  uint64_t now_ms() const { return store_.now_ms(); }

  Result<boost::json::object> command(std::string_view name,
                                      const boost::json::object& arguments = {}) {
    // A backup takes as long as its size demands, and interrupt() ends the wait.
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::days(365);
    Call call;
    call.session = session_;
    call.token = kCancelToken;
    call.deadline_ns = std::chrono::nanoseconds(deadline.time_since_epoch()).count();
    const auto answer = std::make_shared<std::promise<Result<std::string>>>();
    std::unique_lock lock(mutex_);
    if (is_interrupted_) return stopping();
    store_.command(
        call, name, serialize(arguments), [answer](const Status& status, std::string text) {
          answer->set_value(status.is_ok() ? Result<std::string>(std::move(text)) : status);
        });
    lock.unlock();
    const Result<std::string> text = answer->get_future().get();
    if (!text) return is_interrupted() ? stopping() : text.error();
    return boost::json::parse(*text).as_object();
  }

  void interrupt() {
    const std::lock_guard lock(mutex_);
    is_interrupted_ = true;
    changed_.notify_all();
    if (session_ != 0) store_.cancel(session_, kCancelToken);
  }
  bool is_interrupted() const {
    const std::lock_guard lock(mutex_);
    return is_interrupted_;
  }
  Precedence& precedence() { return precedence_; }
  // Whether the calling thread must end the transfer or read that it has begun.
  bool must_stop() const { return is_interrupted() || precedence_.must_yield(); }
  void set_on_duty(bool is_on_duty) {
    const std::lock_guard lock(mutex_);
    is_on_duty_ = is_on_duty;
    changed_.notify_all();
  }
  Status wait(std::chrono::milliseconds delay) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, delay, [this] { return is_interrupted_; }) ? stopping()
                                                                              : Status();
  }
  // Like wait(), but wake() ends it early.
  Status doze(std::chrono::milliseconds delay) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, delay,
                      [this] { return std::exchange(is_woken_, false) || is_interrupted_; });
    return is_interrupted_ ? stopping() : Status();
  }
  void wake() {
    const std::lock_guard lock(mutex_);
    is_woken_ = true;
    changed_.notify_all();
  }
  Status wait_for_duty() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return is_interrupted_ || is_on_duty_; });
    return is_interrupted_ ? stopping() : Status();
  }

 private:
  static constexpr uint64_t kCancelToken = 1;
  static Status stopping() { return {StatusCode::CANCELLED, "the service is stopping"}; }

  const Store store_;
  uint64_t session_ = 0;
  Precedence precedence_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool is_on_duty_ = false;
  bool is_woken_ = false;
  bool is_interrupted_ = false;
};

}  // namespace kvhost::backup
