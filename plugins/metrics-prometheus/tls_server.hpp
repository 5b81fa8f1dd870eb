// Serves /metrics over TLS, on the host's network service and with the node's certificate. The
// server of prometheus-cpp cannot do that: it reads its certificate only once.
//
// Threads:   as NetTransport.
#pragma once

#include <prometheus/collectable.h>

#include <memory>
#include <string>

#include "kvhost/net.hpp"

namespace kvhost::prometheus_exporter {

class TlsServer final : public NetTransport {
 public:
  TlsServer(const Context& context, std::string listen,
            std::shared_ptr<const prometheus::Collectable> collectable);
  ~TlsServer() override { stop(Deadline::max()); }

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) override;

  const std::shared_ptr<const prometheus::Collectable> collectable_;
};

}  // namespace kvhost::prometheus_exporter
