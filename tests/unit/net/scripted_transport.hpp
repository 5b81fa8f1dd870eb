// A transport on the real network service, whose protocol is a line of commands for the connection:
//
//   echo TEXT    sends TEXT back       fill N    sends N bytes      sleep MS   pauses until a
//   deadline hold         pauses for ever       close     sends "bye", closes       throw throws
//
// It reports each limit and event to the client as a line.
#pragma once

#include <atomic>
#include <catch2/catch.hpp>
#include <chrono>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>

#include "kvhost/net.hpp"
#include "kvhost/testing/test_client.hpp"
#include "unit/net/socket_host.hpp"

namespace kvhost::testing {

class ScriptedConnection final : public NetConnection {
 private:
  void on_open(const NetPeer& peer) override {
    if (peer.is_over_limit) send("full\n");
  }
  std::size_t on_receive(std::string_view bytes) override {
    const std::size_t end = bytes.find('\n');
    if (end == std::string_view::npos) return 0;
    const std::string line(bytes.substr(0, end));
    const std::string argument = line.substr(line.find(' ') + 1);
    // One command for each call: pausing and resuming brings the next.
    set_paused(true);
    if (line.starts_with("echo")) send(argument + "\n");
    if (line.starts_with("fill")) send(std::string(std::stoul(argument), 'x'));
    if (line.starts_with("sleep"))
      set_deadline(net_loop().now_ns() + std::stoul(argument) * 1'000'000);
    if (line == "throw") throw std::runtime_error("as requested");
    if (line == "close") say_and_close("bye\n");
    if (line != "hold" && !line.starts_with("sleep")) set_paused(false);
    return end + 1;
  }
  void on_deadline() override {
    send("awake\n");
    set_paused(false);
  }
  void on_input_end() override { say_and_close("end\n"); }
  void on_hang_up() override { send("hang-up\n"); }
  void on_limit(NetLimit limit) override {
    say_and_close("limit " + std::to_string(static_cast<int>(limit)) + "\n");
  }
  void on_drain() override { say_and_close("drain\n"); }
  void say_and_close(const std::string& line) {
    send(line);
    close();
  }
};

class ScriptedTransport final : public NetTransport {
 public:
  explicit ScriptedTransport(SocketHost& host, NetLimits limits = {})
      : NetTransport(Context(host.table()), "127.0.0.1:0", limits) {
    REQUIRE(start().is_ok());
  }
  ~ScriptedTransport() override { stop(Deadline::max()); }
  using NetTransport::open_connections;
  using NetTransport::set_limits;

  TestClient connect() { return std::move(TestClient::connect(addresses().at(0)).value()); }

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop&, const NetPeer&) override {
    return std::make_shared<ScriptedConnection>();
  }
};

template <typename Condition>
bool eventually(Condition holds) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

}  // namespace kvhost::testing
