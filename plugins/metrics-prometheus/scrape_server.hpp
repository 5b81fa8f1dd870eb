// Serves /metrics on the host's network service, for TLS and for IPv6. The server of prometheus-cpp
// reads its certificate only once, and distributions build it without IPv6.
//
// Threads:   as NetTransport.
#pragma once

#include <prometheus/collectable.h>

#include <memory>
#include <string>

#include "kvhost/net.hpp"

namespace kvhost::prometheus_exporter {

class ScrapeServer final : public NetTransport {
 public:
  ScrapeServer(const Context& context, std::string listen,
               std::shared_ptr<const prometheus::Collectable> collectable);
  ~ScrapeServer() override { stop(Deadline::max()); }

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) override;

  const std::shared_ptr<const prometheus::Collectable> collectable_;
};

}  // namespace kvhost::prometheus_exporter
