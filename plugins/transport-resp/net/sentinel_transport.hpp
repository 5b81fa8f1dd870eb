// The component `sentinel`: a port that answers only as a Redis Sentinel does, and sends its
// clients to the members' `resp` ports.
//
// Threads, lifetime and errors: as RespTransport.
#pragma once

#include <memory>

#include "net/resp_transport.hpp"

namespace kvhost::resp {

class SentinelTransport final : public RespTransport {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::address("listen", "127.0.0.1:26380")
          .doc("the address to listen on; port 0 picks a free port"),
      kvhost::string("advertise")
          .doc("the HOST:PORT that the other members give to clients for this port; by default it "
               "derives from `listen`"),
      kvhost::integer("max_connections", 10'000)
          .min(1)
          .max(1'000'000)
          .unit("connections")
          .doc("the maximum number of connections; further clients get `max number of clients "
               "reached`")
          .reloadable());

  static Result<std::unique_ptr<SentinelTransport>> create(Context& context, const Config& config) {
    const RespOptions options = options_of(config);
    KVHOST_TRY_ASSIGN(const kvh_store* const store, store_for(context, config, options));
    return std::make_unique<SentinelTransport>(context, *store, options);
  }
  using RespTransport::RespTransport;

  Status reconfigure(const Config& config) override {
    apply(options_of(config));
    return {};
  }

 private:
  static RespOptions options_of(const Config& config) {
    RespOptions options;
    options.kind = PortKind::kSentinel;
    options.listen = config.string("listen");
    options.advertise = config.string("advertise");
    options.max_connections = static_cast<uint64_t>(config.integer("max_connections"));
    return options;
  }
};

}  // namespace kvhost::resp
