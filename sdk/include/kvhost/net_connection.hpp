// A connection and a loop of the host's network service, as classes to derive from. abi/net.h
// describes each callback and call; net.hpp has the transport that creates them.
//
// Threads:   the connection's loop, unless a function says "any thread".
// Lifetime:  a connection is shared. A store callback that holds it keeps the loop alive, and
//            stop() waits until the last copy is gone.
// Errors:    an exception from a callback is logged, and aborts that connection and no other.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "kvhost/abi/net.h"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/detail/turn_group.hpp"

namespace kvhost {

class NetTransport;

// Work for a loop. Its owner keeps it alive, and does not post it again, until on_loop() is called.
class NetTask : private kvh_net_task {
 public:
  virtual void on_loop() noexcept = 0;

 protected:
  NetTask() : kvh_net_task{&NetTask::run_in_group, nullptr} {}
  virtual ~NetTask() = default;

 private:
  friend class NetLoop;

  static void run_in_group(kvh_net_task* raw) noexcept {
    auto& task = *static_cast<NetTask*>(raw);
    task.turn_group_->begin();
    task.on_loop();
  }

  detail::TurnGroup* turn_group_ = nullptr;
};

// One I/O thread. Derive from it to keep state that the thread's connections share.
class NetLoop {
 public:
  NetLoop() = default;
  virtual ~NetLoop() = default;
  NetLoop(const NetLoop&) = delete;
  NetLoop& operator=(const NetLoop&) = delete;

  // Any thread.
  void post(NetTask& task) const {
    task.turn_group_ = &turn_group_;
    if (!turn_group_.keep(task)) net_->post(handle_, &task);
  }
  // The time at which this turn began, on std::chrono::steady_clock.
  uint64_t now_ns() const { return net_->now_ns(handle_); }

 protected:
  // Starts the turn's grouped store calls now, and runs the tasks that they post meanwhile. Only
  // on_turn_end() may call it. See NetTransport::group_requests().
  void submit_requests() {
    turn_group_.submit();
    turn_group_.begin();
  }

 private:
  friend class NetTransport;
  friend class NetConnection;

  // Runs before the turn's output is sent. Returns the time by which it wants another turn, or 0.
  // If requests are grouped, it runs again after tasks that the group has posted.
  virtual uint64_t on_turn_end() { return 0; }
  // Whether stop() must wait for a task that belongs to no connection.
  virtual bool is_busy() const { return false; }

  uint64_t finish_turn() noexcept {
    uint64_t next_ns = 0;
    do {
      turn_group_.begin();
      next_ns = 1;  // after an exception, try again immediately
      detail::swallowed([&] { next_ns = on_turn_end(); }, "on_turn_end");
    } while (turn_group_.submit());
    return next_ns;
  }

  const kvh_net* net_ = nullptr;
  kvh_net_loop* handle_ = nullptr;
  mutable detail::TurnGroup turn_group_;
};

// The views are borrowed until on_open() returns.
struct NetPeer {
  std::string_view address;
  std::string_view local_address;
  int descriptor = -1;
  // The client cannot be served: send a refusal and close().
  bool is_over_limit = false;
  // The text for that refusal. If it is empty, the listener has reached max_connections.
  std::string_view refusal{};
  // For Store::open_session().
  kvh_net_connection* connection = nullptr;
};

enum class NetLimit : uint32_t {
  kIdle = KVH_NET_IDLE,
  kReadTimeout = KVH_NET_READ_TIMEOUT,
  kInputTooLong = KVH_NET_INPUT_TOO_LONG,
  kLoginTimeout = KVH_NET_LOGIN_TIMEOUT,
  kLoginEnded = KVH_NET_LOGIN_ENDED,
};

// What to tell the client if `limit` concerns its login. OK for the other limits.
inline Status login_failure(NetLimit limit) {
  if (limit == NetLimit::kLoginTimeout) {
    return {StatusCode::UNAUTHENTICATED, "the client did not log in in time"};
  }
  if (limit != NetLimit::kLoginEnded) return {};
  return {StatusCode::UNAUTHENTICATED, "the credentials have expired or were revoked"};
}

// Call the functions below from on_open() on, and not in the constructor.
class NetConnection : public std::enable_shared_from_this<NetConnection> {
 public:
  NetConnection() = default;
  virtual ~NetConnection() {
    if (handle_ != nullptr) net().release(handle_);
  }
  NetConnection(const NetConnection&) = delete;
  NetConnection& operator=(const NetConnection&) = delete;

  // Both copy what they cannot send immediately.
  void send(std::string_view bytes) {
    const kvh_bytes piece = detail::to_bytes(bytes);
    send({&piece, 1});
  }
  void send(std::span<const kvh_bytes> pieces) {
    net().send(handle_, pieces.data(), pieces.size());
  }
  uint64_t queued_bytes() const { return net().queued_bytes(handle_); }
  void set_paused(bool is_paused) { net().set_paused(handle_, is_paused ? 1 : 0); }
  // On the clock of NetLoop::now_ns(); 0 cancels the deadline.
  void set_deadline(uint64_t at_ns) { net().set_deadline(handle_, at_ns); }
  // Counts the connection's own buffers against the node's memory budget.
  void set_held(uint64_t input_bytes, uint64_t output_bytes) {
    net().set_held(handle_, input_bytes, output_bytes);
  }
  // Sends the queued output first.
  void close() { net().close(handle_); }
  void abort() { net().abort(handle_); }
  // Any thread. Makes the loop call on_wake(), unless the connection has closed. Calls that come
  // before on_wake() starts are combined.
  void wake() noexcept {
    if (waker_.is_posted.exchange(true)) return;
    waker_.connection = shared_from_this();
    loop_->post(waker_);
  }
  NetLoop& net_loop() const { return *loop_; }

 protected:
  // Runs `step`, and aborts the connection if it throws.
  template <typename Step>
  void contain(Step&& step) noexcept {
    try {
      std::forward<Step>(step)();
    } catch (...) {
      detail::report_exception("a callback of a connection");
      abort();
    }
  }

 private:
  friend class NetTransport;

  struct Waker final : NetTask {
    void on_loop() noexcept override {
      const std::shared_ptr<NetConnection> woken = std::move(connection);
      is_posted.exchange(false);
      if (woken->while_open_) woken->contain([&] { woken->on_wake(); });
    }
    std::atomic<bool> is_posted{false};
    std::shared_ptr<NetConnection> connection;
  };

  virtual void on_open(const NetPeer& peer) {
    if (peer.is_over_limit) close();
  }
  // Returns how many bytes it has consumed. The rest is passed again with later input.
  virtual std::size_t on_receive(std::string_view bytes) = 0;
  virtual void on_input_end() { close(); }
  virtual void on_hang_up() {}
  virtual void on_writable(uint64_t /*sent_bytes*/) {}
  virtual void on_wake() {}
  virtual void on_deadline() {}
  virtual void on_limit(NetLimit /*limit*/) { close(); }
  virtual void on_drain() { close(); }
  virtual void on_close() {}

  const kvh_net& net() const { return *loop_->net_; }

  NetLoop* loop_ = nullptr;
  kvh_net_connection* handle_ = nullptr;
  std::shared_ptr<NetConnection> while_open_;
  Waker waker_;
};

}  // namespace kvhost
