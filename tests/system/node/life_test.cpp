// A node's life from outside: start, signals, reload, end.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <chrono>
#include <filesystem>

#include "reserved_port.hpp"
#include "system/node/node_folder.hpp"
#include "unit/transport_http/socket_client.hpp"

namespace kvhost::host {
namespace {

using namespace testing;  // NOLINT(google-build-using-namespace)
using Clock = std::chrono::steady_clock;

uint16_t printed_port(const std::string& out) {
  const std::string before = "tiny-line listens on 127.0.0.1:";
  const auto at = out.find(before);
  return at == std::string::npos ? 0
                                 : static_cast<uint16_t>(std::stoi(out.substr(at + before.size())));
}

std::string greeting(uint16_t port) {
  const int client = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  char line[16] = {};
  if (connect(client, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0) {
    (void)!read(client, line, sizeof(line) - 1);
  }
  close(client);
  return line;
}

TEST_CASE("a node starts, prints its real port, serves and ends on SIGTERM") {
  const NodeFolder folder;
  folder.write_tiny();
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("ready"));
  const auto port = printed_port(node.out());
  CHECK(port != 0);
  CHECK(greeting(port) == "tiny\n");
  node.send(SIGTERM);
  const auto end = node.wait();
  CHECK(end.exit_code == 0);
  CHECK(says(end.err, "node: stopped"));
  // And again over the same data.
  NodeProcess second(folder.path(), {"--config", folder.config()});
  REQUIRE(second.prints("ready"));
  second.send(SIGINT);
  CHECK(second.wait().exit_code == 0);
}

TEST_CASE("a node is not ready before its last transport listens") {
  const auto http_reservation = conformance::reserve_port();
  const auto line_reservation = conformance::reserve_port();
  const uint16_t http_port = http_reservation.number;
  const uint16_t line_port = line_reservation.number;
  const NodeFolder folder;
  folder.write(
      "[node]\nplugin_path = [\"" + kvhost::testing::binary_dir() +
      "/tests/plugins/tiny\"]\n[engine]\nmemory = \"32MiB\"\n[metrics]\nplugin = \"none\"\n"
      "[[transport]]\nplugin = \"http\"\n[transport.options]\nlisten = \"127.0.0.1:" +
      std::to_string(http_port) +
      "\"\n[[transport]]\nplugin = \"tiny-line\"\n[transport.options]\n"
      "start = \"500ms\"\nlisten = \"127.0.0.1:" +
      std::to_string(line_port) + "\"\n");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  const auto is_ready = [&] {
    try {
      const http::testing::SocketClient client("127.0.0.1:" + std::to_string(http_port));
      client.send("GET /v1/ready HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
      return says(client.receive_all(), "HTTP/1.1 200");
    } catch (const std::exception&) {
      return false;
    }
  };
  const auto limit = Clock::now() + std::chrono::seconds(20);
  while (!is_ready() && Clock::now() < limit) continue;
  CHECK(greeting(line_port) == "tiny\n");
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("a request that was taken before SIGTERM is carried out, though its body comes later") {
  const NodeFolder folder;
  folder.write(
      "[engine]\nmemory = \"32MiB\"\n[metrics]\nplugin = \"none\"\n"
      "[[transport]]\nplugin = \"http\"\n[transport.options]\nlisten = \"127.0.0.1:0\"\n");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("ready"));
  const std::string before = "http listens on ";
  const std::string out = node.out();
  const auto at = out.find(before) + before.size();
  const std::string address = out.substr(at, out.find('\n', at) - at);

  const http::testing::SocketClient client(address);
  REQUIRE(
      client.send("PUT /k HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                  "Content-Length: 13\r\n\r\n"));
  REQUIRE(says(client.receive(), "100 Continue"));
  node.send(SIGTERM);
  const auto is_open = [&] {
    try {
      const http::testing::SocketClient late(address);
      return true;
    } catch (const std::exception&) {
      return false;
    }
  };
  while (is_open()) continue;
  CHECK(client.send("{\"value\":\"v\"}"));
  const std::string answer = client.receive_all();
  CHECK(says(answer, "HTTP/1.1 200"));
  CHECK(says(answer, "Connection: close"));
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("no file of a node takes the number of a standard file that was closed") {
  const NodeFolder folder;
  folder.write_tiny();
  NodeProcess node(folder.path(), {"--config", "node.toml"},
                   {"/bin/sh", "-c", "exec \"$@\" <&- >&- 2>&-", "sh"});
  const auto limit = Clock::now() + std::chrono::seconds(20);
  while (!std::filesystem::exists(folder.path() + "/data/CURRENT") && Clock::now() < limit) {
    continue;
  }
  for (const std::string number : {"0", "1", "2"}) {
    const std::string file = "/proc/" + std::to_string(node.id()) + "/fd/" + number;
    CHECK(std::filesystem::read_symlink(file) == "/dev/null");
  }
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("a node runs with the largest keys and values that may be set") {
  const NodeFolder folder;
  folder.write_tiny();
  NodeProcess node(folder.path(), {"--config", "node.toml", "--set", "engine.max_key_size=1MiB",
                                   "--set", "engine.max_value_size=512MiB"});
  CHECK(node.prints("ready"));
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("a node takes as many descriptors as it may have") {
  const NodeFolder folder;
  folder.write_tiny();
  NodeProcess node(folder.path(), {"--config", "node.toml"},
                   {"/bin/sh", "-c", "ulimit -Sn 100 && ulimit -Hn 600 && exec \"$@\"", "sh"});
  REQUIRE(node.prints("ready"));
  std::ifstream limits("/proc/" + std::to_string(node.id()) + "/limits");
  const std::string name = "Max open files";
  std::string line;
  while (std::getline(limits, line) && !line.starts_with(name)) continue;
  int soft = 0;
  int hard = 0;
  std::istringstream(line.substr(name.size())) >> soft >> hard;
  CHECK(soft == 600);
  CHECK(hard == 600);
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("the drain ends at its deadline") {
  const NodeFolder folder;
  folder.write_tiny("", "", "drain = \"1h\"", "drain_timeout = \"200ms\"");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("ready"));
  const auto begin = Clock::now();
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
  CHECK(Clock::now() - begin < std::chrono::seconds(10));
}

TEST_CASE("a second SIGTERM ends the node at once") {
  const NodeFolder folder;
  folder.write_tiny("", "", "drain = \"1h\"", "drain_timeout = \"1h\"");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("ready"));
  const auto begin = Clock::now();
  node.send(SIGTERM);
  REQUIRE(node.prints("node: stopping"));
  node.send(SIGTERM);
  const auto end = node.wait();
  CHECK(end.exit_code == 0);
  CHECK(says(end.err, "received a second signal"));
  CHECK(Clock::now() - begin < std::chrono::seconds(10));
}

TEST_CASE("SIGHUP takes over what is reloadable and names what is not") {
  const NodeFolder folder;
  folder.write_tiny("", "fanout = 4");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("ready"));
  folder.write_tiny("", "fanout = 9\ntarget = \"2MiB\"", "",
                    "log_level = \"debug\"\nid = \"other\"");
  node.send(SIGHUP);
  REQUIRE(node.prints("only after a restart"));
  CHECK(says(node.err(), "tiny: fanout is 9"));
  CHECK(says(node.err(), "reloaded: [node] log_level, [compaction.options] (\"tiny\") fanout"));
  CHECK(
      says(node.err(), "only after a restart: [node] id, [compaction.options] (\"tiny\") target"));
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("a reload with a mistake changes nothing") {
  const NodeFolder folder;
  folder.write_tiny("", "fanout = 4");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("ready"));
  folder.write_tiny("", "fanout = 9", "", "log_levle = \"debug\"");
  node.send(SIGHUP);
  REQUIRE(node.prints("nothing was changed"));
  CHECK(says(node.err(), "Did you mean log_level?"));
  CHECK_FALSE(says(node.err(), "fanout is 9"));
  // What only the plugin can refuse.
  folder.write_tiny("", "fanout = 13");
  node.send(SIGHUP);
  REQUIRE(node.prints("13 is unlucky"));
  node.send(SIGTERM);
  CHECK(node.wait().exit_code == 0);
}

TEST_CASE("a log in JSON has one object a line") {
  const NodeFolder folder;
  folder.write_tiny("", "", "", "log_format = \"json\"");
  NodeProcess node(folder.path(), {"--config", "node.toml"});
  REQUIRE(node.prints("\"component\":\"node\",\"text\":\"ready"));
  node.send(SIGTERM);
  const auto end = node.wait();
  CHECK(end.exit_code == 0);
  std::istringstream lines(end.err);
  std::string line;
  int count = 0;
  while (std::getline(lines, line)) {
    ++count;
    CHECK(line.starts_with("{\"time\":\""));
    CHECK(line.ends_with("\"}"));
  }
  CHECK(count >= 3);
}

}  // namespace
}  // namespace kvhost::host
