#include "prometheus_exporter.hpp"

#include <chrono>
#include <exception>
#include <future>

#include "kvhost/listen.hpp"

namespace kvhost::prometheus_exporter {
namespace {

// The server of prometheus-cpp does not report why it cannot listen, so this listens for a moment
// before it. A name with addresses of both families gets its IPv4 address.
Result<ListeningSocket> try_listening(const std::string& listen) {
  Result<ListeningSocket> trial = listen_on(listen, AF_INET);
  if (trial || trial.error().code() == StatusCode::ADDRESS_IN_USE) return trial;
  return listen_on(listen);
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
  KVHOST_TRY_ASSIGN(ListeningSocket trial, try_listening(listen_));
  if (trial.is_v6) return {};
  address_ = trial.address;
  trial.fd.reset();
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
  if (exposer_ == nullptr) {
    scrape_server_ = std::make_unique<ScrapeServer>(context_, listen_, collectable_);
    KVHOST_TRY(scrape_server_->start());
    address_ = scrape_server_->addresses().front();
    return {};
  }
  exposer_->RegisterCollectable(collectable_);
  return {};
}

// The server's end joins its threads, and with them the last collection. The thread that accepts
// looks every two seconds whether it shall end, and after each client: so one knocks.
void PrometheusExporter::stop(Deadline) {
  scrape_server_.reset();
  if (exposer_ == nullptr) return;
  const auto ended = std::async(std::launch::async, [this] { exposer_.reset(); });
  while (ended.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
    knock(address_);
  }
  collectable_.reset();
}

}  // namespace kvhost::prometheus_exporter
