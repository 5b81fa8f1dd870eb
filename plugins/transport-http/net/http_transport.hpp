// The component `http`: options, life cycle and the parts put together.
//
// Threads:   as NetTransport.
// Lifetime:  create → start → (reconfigure)* → drain → stop → destruction.
#pragma once

#include <memory>
#include <string>

#include "kvhost/net.hpp"
#include "kvhost/options.hpp"
#include "session/service.hpp"

namespace kvhost::http {

class HttpTransport final : public NetTransport {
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
               "response. An empty list allows any host"),
      kvhost::boolean("allow_embedding", true)
          .doc("whether web pages of other origins may embed values, for example as images"),
      kvhost::boolean("forwarded_for", false)
          .doc(
              "whether the `trusted_proxies` name the client in the header X-Forwarded-For of each "
              "request, instead of using the PROXY protocol"));

  static Result<std::unique_ptr<HttpTransport>> create(Context& context, const Config& config);
  ~HttpTransport() override { stop(Deadline::max()); }

  std::string info() const override;

 private:
  struct Settings {
    std::string listen;
    std::size_t max_connections = 0;
    Limits limits;
    uint64_t max_body_memory = 0;
  };
  HttpTransport(const Context& context, Store store, Settings settings);

  Result<std::unique_ptr<NetLoop>> make_loop() override;
  std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) override;

  const Store store_;
  const Metrics metrics_;
  const Settings settings_;
  BodyBudget bodies_;
};

}  // namespace kvhost::http
