// One listening socket and its loops. The first loop accepts, and hands the clients to the loops in
// turn. A drain or a stop passes through the first loop too, so it follows every handover.
//
// Threads:   as the slots of kvh_net.
// Lifetime:  the destructor stops it.
// Errors:    those of listen_on(), and of the transport's loop_created.
#pragma once

#include <atomic>
#include <boost/asio/ip/tcp.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/listen.hpp"
#include "kvhost/result.hpp"
#include "loop.hpp"

namespace kvhost::net {

class Listener final : public kvh_net_listener {
 public:
  Listener(Tenant& tenant, const kvh_net_listen& request);
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // Returns the address with its real port.
  Result<std::string> listen(const std::string& address);
  void start();
  void set_limits(const kvh_net_limits& limits);
  uint64_t connections() const { return endpoint_.connections; }
  void drain(uint64_t deadline_ns, kvh_done done);
  void stop();

  // For a handover. The listening socket stays open if a successor shares it.
  void begin_accepting();
  void stop_accepting();
  void abort_connections();
  void close_unadmitted();
  uint64_t handles() const { return endpoint_.handles; }

 private:
  Result<ListeningSocket> open_socket() const;
  // Counts as a connection while a client is on its way to a loop.
  std::shared_ptr<void> hold_handle();
  void accept();
  void close_acceptor();
  // Runs `next` on the first loop, after the last accepted client was handed to its loop.
  void close_acceptor_then(std::function<void()> next);
  void finish_drain();

  Tenant& tenant_;
  Endpoint endpoint_;
  std::vector<std::unique_ptr<Loop>> loops_;
  std::string requested_address_;
  std::string address_;
  // The control thread's view of the acceptor. It is -1 after a request to close it.
  int descriptor_ = -1;
  bool is_v6_ = false;
  std::size_t started_ = 0;

  // The first loop's.
  boost::asio::ip::tcp::acceptor acceptor_;
  Alarm pause_;
  Alarm drain_deadline_;
  std::size_t next_loop_ = 0;
  bool is_failing_ = false;

  kvh_done drained_{};
  std::atomic<bool> is_drain_open_{false};
  std::atomic<std::size_t> draining_loops_{0};
};

}  // namespace kvhost::net
