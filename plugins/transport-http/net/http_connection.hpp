// Connects an HttpSession, and the Service that sessions share, to the host's network service.
//
// Threads:   the loop's.
// Lifetime:  a session holds its connection, so stop() waits for the session's last store call.
#pragma once

#include <ctime>
#include <memory>
#include <vector>

#include "kvhost/net_connection.hpp"
#include "session/session.hpp"

namespace kvhost::http {

class HttpLoop final : public NetLoop, private Loop {
 public:
  HttpLoop(Store store, const Limits& limits, BodyBudget& bodies, const Metrics& metrics)
      : service(store, *this, limits, bodies, metrics) {}

  Service service;
  std::vector<kvh_bytes> pieces;  // reused by each send

 private:
  void post(std::unique_ptr<Task> task) override { NetLoop::post(*task.release()); }
  TimePoint now() const override { return std::chrono::steady_clock::now(); }
  int64_t wall_seconds() const override { return ::time(nullptr); }
};

class HttpConnection final : public NetConnection {
 public:
  explicit HttpConnection(HttpLoop& loop) : loop_(loop) {}

 private:
  void on_open(const NetPeer& peer) override;
  std::size_t on_receive(std::string_view bytes) override;
  void on_input_end() override;
  void on_writable(uint64_t sent_bytes) override;
  void on_deadline() override;
  void on_drain() override;
  void on_close() override;
  // Does what the session wants now.
  void step();

  HttpLoop& loop_;
  std::shared_ptr<HttpSession> session_;
  bool is_counted_ = false;
};

}  // namespace kvhost::http
