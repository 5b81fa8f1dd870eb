// The TCP component on a free port of this process, in front of a FakeStore.
//
// Threads:   one; the component brings its own.
// Lifetime:  stops in the destructor.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "support/fake_store.hpp"
#include "tcp_transport.hpp"
#include "unit/net/socket_host.hpp"

namespace kvhost::testing {

template <typename Condition>
bool eventually(Condition holds) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > until) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

class TcpServer {
 public:
  // `max_batch_bytes` of the node bounds its frames; 0 leaves the node as it is.
  explicit TcpServer(Completion completion = Completion::kAtOnce,
                     std::map<std::string, std::string> options = {}, uint64_t max_batch_bytes = 0)
      : store(completion), host(store.table()) {
    if (max_batch_bytes != 0) {
      host.node().max_batch_bytes = max_batch_bytes;
      host.node().max_value_bytes = max_batch_bytes / 2;
    }
    options.emplace("listen", "127.0.0.1:0");
    start(std::move(options));
  }
  ~TcpServer() {
    if (component) component->stop(std::chrono::steady_clock::now());
  }

  std::string endpoint() const { return component->addresses().at(0); }
  // Gone, and back on the same port.
  void stop() {
    last_endpoint_ = endpoint();
    component->stop(std::chrono::steady_clock::now());
    component.reset();
  }
  void restart() { start({{"listen", last_endpoint_}}); }

  FakeStore store;
  SocketHost host;
  std::unique_ptr<tcp::TcpTransport> component;

 private:
  void start(std::map<std::string, std::string> options) {
    FakeConfig config(tcp::kTcpOptions, std::move(options));
    Context context(host.table());
    auto made = tcp::TcpTransport::create(context, Config(config.table()));
    if (!made) throw std::runtime_error(made.error().to_string());
    component = std::move(*made);
    const Status started = component->start();
    if (!started.is_ok()) throw std::runtime_error(started.to_string());
  }
  std::string last_endpoint_;
};

}  // namespace kvhost::testing
