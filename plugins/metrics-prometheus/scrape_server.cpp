#include "scrape_server.hpp"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <utility>

namespace kvhost::prometheus_exporter {
namespace {

// Answers one request and closes.
class Scrape final : public NetConnection {
 public:
  explicit Scrape(const prometheus::Collectable& collectable) : collectable_(collectable) {}

 private:
  void on_open(const NetPeer& peer) override {
    if (!peer.is_over_limit) return;
    respond(peer.refusal.empty() ? "503 Service Unavailable" : "400 Bad Request",
            std::string(peer.refusal) + "\n");
  }
  std::size_t on_receive(std::string_view bytes) override {
    if (bytes.find("\r\n\r\n") == std::string_view::npos) return 0;
    if (bytes.starts_with("GET /metrics ") || bytes.starts_with("GET /metrics?")) {
      respond("200 OK", prometheus::TextSerializer().Serialize(collectable_.Collect()));
    } else {
      respond("404 Not Found", "this port serves only GET /metrics\n");
    }
    return bytes.size();
  }
  void respond(const std::string& status, const std::string& body) {
    send("HTTP/1.1 " + status +
         "\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\nConnection: close\r\n\r\n");
    send(body);
    close();
  }

  const prometheus::Collectable& collectable_;
};

}  // namespace

ScrapeServer::ScrapeServer(const Context& context, std::string listen,
                           std::shared_ptr<const prometheus::Collectable> collectable)
    : NetTransport(context, std::move(listen),
                   {.max_connections = 64,
                    .max_input_bytes = 32 << 10,
                    .idle_timeout = std::chrono::seconds(5),
                    .read_timeout = std::chrono::seconds(5)},
                   1),
      collectable_(std::move(collectable)) {}

std::shared_ptr<NetConnection> ScrapeServer::make_connection(NetLoop& /*loop*/,
                                                             const NetPeer& /*peer*/) {
  return std::make_shared<Scrape>(*collectable_);
}

}  // namespace kvhost::prometheus_exporter
