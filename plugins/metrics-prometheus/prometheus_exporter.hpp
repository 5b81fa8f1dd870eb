// The component `prometheus`: serves the node's metrics at http://listen/metrics by
// prometheus-cpp's pull server.
//
// Threads:   the control thread, but for addresses; the server has threads of its own.
// Lifetime:  create → start → attach → stop → destruction.
#pragma once

#include <prometheus/exposer.h>

#include <memory>
#include <string>
#include <vector>

#include "kvhost/exporter.hpp"
#include "kvhost/options.hpp"
#include "registry_collectable.hpp"
#include "scrape_server.hpp"

namespace kvhost::prometheus_exporter {

class PrometheusExporter final : public Exporter {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::address("listen", "127.0.0.1:2112")
          .doc("the address to serve /metrics on; \":2112\" listens on all IPv4 "
               "interfaces, and port 0 picks a free port"),
      kvhost::boolean("tls", false)
          .doc("serve HTTPS, with the certificate and the client authorities of [security.tls]"));

  static Result<std::unique_ptr<PrometheusExporter>> create(Context& context, const Config& config);

  Status start() override;
  Status attach(Registry registry) override;
  void stop(Deadline deadline) override;
  std::vector<std::string> addresses() const override { return {address_}; }

 private:
  PrometheusExporter(const Context& context, std::string listen, bool uses_tls)
      : context_(context), listen_(std::move(listen)), uses_tls_(uses_tls) {}

  const Context context_;
  const std::string listen_;
  const bool uses_tls_;
  std::string address_;  // set by start, before anyone asks
  std::shared_ptr<RegistryCollectable> collectable_;
  // One of these two serves.
  std::unique_ptr<prometheus::Exposer> exposer_;
  std::unique_ptr<ScrapeServer> scrape_server_;
};

}  // namespace kvhost::prometheus_exporter
