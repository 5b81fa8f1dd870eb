#include "prometheus_exporter.hpp"

#include <chrono>
#include <exception>
#include <future>

#include "kvhost/listen.hpp"

namespace kvhost::prometheus_exporter {
namespace {

// The server does not tell why it cannot listen; so this listens for a moment before it. The answer
// is in numbers, as the server wants it, and port 0 has become a free one. The server is built
// without IPv6 by distributions.
Result<std::string> free_address(const std::string& listen) {
  KVHOST_TRY_ASSIGN(const ListeningSocket trial, listen_on(listen, AF_INET));
  return trial.address;
}

// Connects to whoever listens there, and leaves at once.
void knock(const std::string& text) {
  const auto address = Address::parse(text);
  addrinfo* found = nullptr;
  if (::getaddrinfo(address->host.c_str(), std::to_string(address->port).c_str(), nullptr,
                    &found) != 0) {
    return;
  }
  const ScopedFd socket(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  static_cast<void>(::connect(socket.get(), found->ai_addr, found->ai_addrlen));
  ::freeaddrinfo(found);
}

}  // namespace

Result<std::unique_ptr<PrometheusExporter>> PrometheusExporter::create(Context& context,
                                                                       const Config& config) {
  if (config.boolean("tls") && !context.node().uses_tls) {
    return config.fail("tls", "requires cert and key in [security.tls]");
  }
  return std::unique_ptr<PrometheusExporter>(
      new PrometheusExporter(context, config.string("listen"), config.boolean("tls")));
}

Status PrometheusExporter::start() {
  if (uses_tls_) return {};
  KVHOST_TRY_ASSIGN(address_, free_address(listen_));
  try {
    exposer_ = std::make_unique<prometheus::Exposer>(std::vector<std::string>{
        "listening_ports", address_, "num_threads", "16", "request_timeout_ms", "2000",
        "enable_keep_alive", "yes", "keep_alive_timeout_ms", "500"});
  } catch (const std::exception& thrown) {
    return {StatusCode::IO_ERROR, "cannot serve metrics on " + address_ + ": " + thrown.what()};
  }
  return {};
}

Status PrometheusExporter::attach(Registry registry) {
  collectable_ = std::make_shared<RegistryCollectable>(registry, context_.log());
  if (uses_tls_) {
    tls_server_ = std::make_unique<TlsServer>(context_, listen_, collectable_);
    KVHOST_TRY(tls_server_->start());
    address_ = tls_server_->addresses().front();
    return {};
  }
  exposer_->RegisterCollectable(collectable_);
  return {};
}

// The server's end joins its threads, and with them the last collection. The thread that accepts
// looks every two seconds whether it shall end, and after each client: so one knocks.
void PrometheusExporter::stop(Deadline) {
  tls_server_.reset();
  if (exposer_ == nullptr) return;
  const auto ended = std::async(std::launch::async, [this] { exposer_.reset(); });
  while (ended.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
    knock(address_);
  }
  collectable_.reset();
}

}  // namespace kvhost::prometheus_exporter
