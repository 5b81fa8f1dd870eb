// The component `http`: options, life cycle and the parts put together.
//
// Threads:   the control thread, but for addresses and info; runs NodeInfo::io_threads event loops.
// Lifetime:  create → start → (reconfigure)* → drain → stop → destruction.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kvhost/options.hpp"
#include "kvhost/transport.hpp"
#include "net/listener.hpp"

namespace kvhost::http {

class HttpTransport final : public Transport {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::address("listen", "127.0.0.1:8080")
          .doc("the address to listen on; \":8080\" listens on all interfaces, and port 0 picks a "
               "free port"),
      kvhost::integer("max_connections", 1024)
          .min(1)
          .max(100'000)
          .unit("connections")
          .doc("the maximum number of connections; further clients get a 503 response"),
      kvhost::duration("header_timeout", "10s")
          .min("10ms")
          .max("1h")
          .doc("the time allowed to receive a request's headers, counted from its first byte"),
      kvhost::duration("body_timeout", "30s")
          .min("10ms")
          .max("1h")
          .doc("the time allowed to receive a request's body; every 64 KiB received adds one "
               "second"),
      kvhost::duration("idle_timeout", "60s")
          .min("10ms")
          .max("24h")
          .doc("close a connection that has been idle for this long"),
      kvhost::duration("write_timeout", "30s")
          .min("10ms")
          .max("1h")
          .doc("close a connection whose client reads no response data for this long"),
      kvhost::integer("max_pipelined", 32)
          .min(1)
          .max(1024)
          .unit("requests")
          .doc("the maximum number of pipelined requests in flight on one connection"),
      kvhost::size("max_body_memory", "512MiB")
          .min("1MiB")
          .max("1TiB")
          .doc("the total memory for the bodies of requests in flight; raised automatically to fit "
               "two bodies of the maximum size"),
      kvhost::strings("allowed_hosts")
          .doc("the host names that clients may use, without a port, such as [\"localhost\", "
               "\"127.0.0.1\", \"[::1]\"]; a request with any other Host header gets a 403 "
               "response. An empty list allows any host"));

  static Result<std::unique_ptr<HttpTransport>> create(Context& context, const Config& config);
  ~HttpTransport() override;

  Status start() override;
  void drain(Deadline deadline, std::function<void()> drained) override;
  void stop(Deadline deadline) override;
  std::vector<std::string> addresses() const override;
  std::string info() const override;

 private:
  struct Settings {
    std::string listen;
    std::size_t max_connections = 0;
    std::size_t threads = 1;
    Limits limits;
    uint64_t max_body_memory = 0;
  };
  HttpTransport(const Context& context, Store store, Settings settings);

  const Settings settings_;
  BodyBudget bodies_;
  const std::shared_ptr<ConnectionCount> count_;
  std::vector<std::unique_ptr<EventLoop>> loops_;
  std::shared_ptr<Listener> listener_;
  std::unique_ptr<boost::asio::steady_timer> drain_timer_;
  std::string address_;  // set by start, before anyone asks
  bool running_ = false;
};

}  // namespace kvhost::http
