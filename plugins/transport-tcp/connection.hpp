// Connects one client's Session and RequestRunner to the host's network service.
//
// Threads:   its loop's.
// Lifetime:  the ReplyBox holds it, so stop() waits for its last store call.
// Errors:    a failed allocation ends this connection and no other.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "kvhost/context.hpp"
#include "kvhost/net_connection.hpp"
#include "reply_box.hpp"
#include "request_runner.hpp"
#include "session.hpp"
#include "tcp_metrics.hpp"
#include "tcp_options.hpp"

namespace kvhost::tcp {

// What all connections share. Any thread.
class ConnectionEnvironment {
 public:
  ConnectionEnvironment(const Context& context, const kvh_store& table, TcpOptions options)
      : store(table),
        node(context.node()),
        log(context.log()),
        metrics(context.metrics()),
        options_(std::move(options)) {}

  void set_options(TcpOptions options);
  // Updates `options` unless `generation` is the current one, and returns whether it did.
  bool refresh(TcpOptions& options, uint64_t& generation) const;
  uint64_t max_frame_bytes() const;

  const kvh_store& store;
  const NodeInfo node;
  const Log log;
  TcpMetrics metrics;
  std::atomic<uint64_t> large_input{0};  // bytes, of all connections

 private:
  mutable std::mutex mutex_;
  TcpOptions options_;
  std::atomic<uint64_t> generation_{1};
};

class Connection final : public NetConnection {
 public:
  explicit Connection(ConnectionEnvironment& environment);

 private:
  void on_open(const NetPeer& peer) override;
  std::size_t on_receive(std::string_view bytes) override;
  void on_input_end() override;
  void on_writable(uint64_t sent_bytes) override;
  void on_wake() override;
  void on_deadline() override;
  void on_limit(NetLimit limit) override;
  void on_drain() override;
  void on_close() override;

  SessionLimits limits() const;
  Session make_session();
  Status open_box(const NetPeer& peer);
  void check_login();
  void take_replies();
  void work();
  void run_requests();
  bool count_input();
  void attend_watches();
  // 0 if the client may be silent.
  uint64_t deadline_ns() const;

  ConnectionEnvironment& environment_;
  TcpOptions options_;
  uint64_t generation_ = 0;
  bool needs_login_;
  Session session_;
  std::string peer_;
  std::shared_ptr<ReplyBox> box_;
  std::optional<RequestRunner> runner_;

  std::string spare_;
  std::string ready_spare_;
  uint64_t counted_input_ = 0;
  uint64_t counted_events_ = 0;
  bool is_draining_ = false;
  uint64_t opened_ns_ = 0;
  uint64_t reading_since_ns_ = 0;  // since when the session has been waiting for more input
  uint64_t leaves_ns_ = 0;         // not 0: the client was asked to leave, and has until then
};

}  // namespace kvhost::tcp
