// A gRPC client repeats every call above the last stream that a GOAWAY names, so the wire must not
// start such a call.
#include "http/http2_wire.hpp"

#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace kvhost::etcd {
namespace {

// From RFC 9113, section 6.
enum class FrameType : uint8_t { kHeaders = 1, kSettings = 4, kPing = 6, kGoAway = 7 };
constexpr uint8_t kAck = 1;
constexpr uint8_t kEndStreamAndHeaders = 5;
constexpr std::size_t kFrameHeadBytes = 9;

std::string frame(FrameType type, uint8_t flags, uint8_t stream, std::string_view payload) {
  std::string bytes(kFrameHeadBytes, '\0');
  bytes[2] = static_cast<char>(payload.size());
  bytes[3] = static_cast<char>(type);
  bytes[4] = static_cast<char>(flags);
  bytes[8] = static_cast<char>(stream);
  return bytes.append(payload);
}

// The payload is HPACK's index of ":method: POST".
std::string request(uint8_t stream) {
  return frame(FrameType::kHeaders, kEndStreamAndHeaders, stream, "\x83");
}

uint32_t big_endian(std::string_view bytes) {
  uint32_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

struct UnansweredExchange final : Exchange {
  void on_change() override {}
};

// A connection on which the client has made the request of stream 1.
struct OpenConnection {
  OpenConnection() {
    wire.receive(std::string(kHttp2Preface) + "\r\nSM\r\n\r\n" +
                 frame(FrameType::kSettings, 0, 0, "") + request(1));
    read_output();
  }

  void read_output() {
    std::string output;
    wire.produce(output, 1 << 20);
    for (std::string_view rest = output; !rest.empty();) {
      const std::string_view payload = rest.substr(kFrameHeadBytes, big_endian(rest.substr(0, 3)));
      const auto type = static_cast<FrameType>(rest[3]);
      if (type == FrameType::kPing) ping_answer = frame(type, kAck, 0, payload);
      if (type == FrameType::kGoAway) last_stream = big_endian(payload.substr(0, 4));
      rest.remove_prefix(kFrameHeadBytes + payload.size());
    }
  }

  std::vector<std::shared_ptr<Exchange>> started;
  Http2Wire wire{[this] { return started.emplace_back(std::make_shared<UnansweredExchange>()); },
                 8};
  std::string ping_answer;
  uint32_t last_stream = 0;
};

TEST_CASE("etcd, HTTP/2: requests that arrive with the answer to the drain's ping are served") {
  OpenConnection connection;
  connection.wire.drain();
  connection.read_output();
  REQUIRE_FALSE(connection.ping_answer.empty());

  connection.wire.receive(request(3) + connection.ping_answer + request(5));
  connection.read_output();

  CHECK(connection.last_stream == 5);
  CHECK(connection.started.size() == 3);
  CHECK(std::ranges::none_of(connection.started, &Exchange::is_closed));
}

TEST_CASE("etcd, HTTP/2: a request that a queued GOAWAY refuses is not started") {
  OpenConnection connection;
  connection.wire.drain();
  SECTION("the client has answered the ping") {
    connection.read_output();
    connection.wire.receive(connection.ping_answer);
  }
  SECTION("the node does not wait for the answer") { connection.wire.drain(); }

  connection.wire.receive(request(3));
  connection.read_output();

  CHECK(connection.last_stream == 1);
  REQUIRE(connection.started.size() == 1);
  CHECK_FALSE(connection.started.front()->is_closed);
}

}  // namespace
}  // namespace kvhost::etcd
