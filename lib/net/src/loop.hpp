// One I/O thread and its connections. The first event after a pause begins a turn, by queueing the
// turn's end. The end runs the tasks, reads the connections that have input, calls the transport's
// turn_ended, and then lets each touched connection act on what the transport has asked of it.
//
// Threads:   start(), join(), post() and run() on any; the rest on its own.
// Lifetime:  after stop(), the thread ends when the transport has released every connection.
#pragma once

#include <array>
#include <boost/asio/post.hpp>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <thread>
#include <unordered_map>
#include <vector>

#include "alarm.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/status.hpp"
#include "reactor.hpp"
#include "stream.hpp"
#include "support/watched_call.hpp"
#include "task_queue.hpp"
#include "tenant.hpp"

namespace kvhost::net {

class Connection;

class Loop final : public kvh_net_loop, private Reactor::Reader {
 public:
  Loop(Endpoint& endpoint, const kvh_net_limits& limits) : endpoint_(endpoint), limits_(limits) {}
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  // Lets the transport create its state for this loop.
  Status create_state();
  void start(std::size_t number);
  void join();
  void post(kvh_net_task& task) noexcept { tasks_.post(task); }
  // Runs `work` on the loop, after the tasks that were posted before it.
  template <typename Work>
  void run(Work work) {
    boost::asio::post(context_, [this, work = std::move(work)]() mutable {
      run_tasks();
      work();
    });
  }

  void adopt(Socket socket);
  void set_limits(const kvh_net_limits& limits);
  // Calls `drained` once, when no socket is open.
  void drain(std::function<void()> drained);
  void abort_connections();
  void close_unadmitted();
  void stop();

  Reactor& context() { return context_; }
  Endpoint& endpoint() const { return endpoint_; }
  const kvh_net_limits& limits() const { return limits_; }
  void* state() const { return state_; }
  uint64_t now_ns() const { return now_ns_; }
  bool is_draining() const { return is_draining_; }

  // Whether the calling thread is this loop's.
  bool is_current() { return context_.get_executor().running_in_this_thread(); }

  // Marks a call from the transport to one of the loop's connections.
  class TransportCall {
   public:
    explicit TransportCall(Loop& loop) : loop_(loop) {
      KVHOST_INVARIANT(loop.is_current(), "a transport uses a connection outside its loop");
      loop_.is_in_transport_call_ = true;
    }
    ~TransportCall() { loop_.is_in_transport_call_ = false; }
    TransportCall(const TransportCall&) = delete;
    TransportCall& operator=(const TransportCall&) = delete;

   private:
    Loop& loop_;
  };
  // The transport's callbacks. They are watched for as long as this object lives.
  class Handler {
   public:
    explicit Handler(const Endpoint& endpoint)
        : table_(endpoint.handler), watched_(kTransportCallback, endpoint.tenant.identity) {}
    const kvh_net_handler* operator->() const { return &table_; }

   private:
    const kvh_net_handler& table_;
    const support::WatchedCall watched_;
  };
  // For a caller that is about to run a callback.
  Handler handler() {
    KVHOST_INVARIANT(is_current(), "a transport's callback would run outside its loop");
    KVHOST_INVARIANT(!is_in_transport_call_, "a callback would run inside the transport's call");
    return Handler(endpoint_);
  }

  void begin_turn() noexcept {
    if (!is_in_turn_) queue_turn_end();
  }
  // Calls receive() and settle() of the connection at the end of the turn. Once for each turn.
  void touch(Connection& connection) noexcept {
    KVHOST_INVARIANT(is_current(), "a connection is used outside its loop");
    KVHOST_INVARIANT(touched_.size() < touched_.capacity(), "listing a connection would allocate");
    touched_.push_back(&connection);
    begin_turn();
  }
  // Connections that only wait for their client to read the last bytes are limited in number.
  bool may_linger() const { return sockets_ - served_ <= kMostLingering; }
  void note_served(int change) { served_ += static_cast<std::size_t>(change); }
  void note_socket_closed() {
    KVHOST_INVARIANT(sockets_ != 0, "a socket was closed twice");
    --sockets_;
  }
  // Only from the connection's settle().
  void forget(Connection& connection) { endpoint_.handles -= connections_.erase(&connection); }

  // The connections that have not finished their handshake and login, oldest first. Beyond the
  // limit, adding one closes the oldest.
  using PendingLogin = std::list<Connection*>::iterator;
  PendingLogin add_pending_login(Connection& connection);
  void remove_pending_login(PendingLogin entry) { pending_logins_.erase(entry); }
  // Counts every failure, but logs at most one in ten seconds.
  void report_handshake_failure(const std::string& peer, const std::string& why);
  void log_handshake_failure(const std::string& peer, const std::string& why);

  // Added to the metrics at the end of each turn.
  uint64_t received_bytes = 0;
  uint64_t sent_bytes = 0;

 private:
  static constexpr std::size_t kMostLingering = 256;
  static constexpr support::CallSite kTransportCallback{"a callback of the network service", true};
  // Memory for one handler that is queued at most once at a time, so that queueing cannot fail.
  struct alignas(std::max_align_t) HandlerSlot {
    std::array<char, 128> bytes;
  };
  template <typename T>
  struct SlotAllocator;

  void on_readable(bool /*has_failed*/) noexcept override { begin_turn(); }
  void queue_turn_end() noexcept;
  void end_turn();
  void run_tasks();

  Endpoint& endpoint_;
  kvh_net_limits limits_;
  void* state_ = nullptr;
  HandlerSlot turn_slot_{};
  Reactor context_;
  TaskQueue tasks_{context_, *this};
  Alarm next_turn_{context_};
  std::unordered_map<Connection*, std::shared_ptr<Connection>> connections_;
  // Both have capacity for all connections.
  std::vector<Connection*> touched_;
  std::vector<Connection*> settling_;
  std::list<Connection*> pending_logins_;
  uint64_t next_failure_log_ns_ = 0;
  std::size_t sockets_ = 0;
  std::size_t served_ = 0;
  uint64_t now_ns_ = steady_ns();
  bool is_in_turn_ = false;
  bool is_in_transport_call_ = false;
  bool is_draining_ = false;
  bool is_stopping_ = false;
  std::function<void()> drained_;
  std::thread thread_;
};

}  // namespace kvhost::net
