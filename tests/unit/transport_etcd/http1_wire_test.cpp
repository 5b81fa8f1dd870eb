#include "http/http1_wire.hpp"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace kvhost::etcd {
namespace {

struct PlainExchange final : Exchange {
  void on_change() override {}
};

struct Http1Peer {
  // Passes the bytes in pieces, and keeps what the wire leaves, as the host does.
  void send(std::string_view bytes, std::size_t piece = std::string_view::npos) {
    do {
      unread += bytes.substr(0, piece);
      bytes.remove_prefix(std::min(piece, bytes.size()));
      unread.erase(0, wire.receive(unread));
    } while (!bytes.empty());
  }
  std::string output() {
    std::string out;
    wire.produce(out, 1 << 20);
    return out;
  }
  std::string answer(std::string_view body, bool is_complete = true) {
    Exchange& exchange = *exchanges.back();
    exchange.status = 200;
    exchange.content_type = "text/plain";
    exchange.output.tail() += body;
    exchange.is_output_complete = is_complete;
    return output();
  }

  std::string unread;
  std::vector<std::shared_ptr<Exchange>> exchanges;
  Http1Wire wire{[this] {
    exchanges.push_back(std::make_shared<PlainExchange>());
    exchanges.back()->wanted_input_bytes = 100;
    return exchanges.back();
  }};
};

const std::string kPost = "POST /v3/kv/put?x=1 HTTP/1.1\r\n";
const std::string kAnswerHead =
    "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nCache-Control: no-store\r\n";

TEST_CASE("etcd, HTTP/1: pipelined requests are served in turn, however they are cut") {
  const std::size_t piece = GENERATE(1, 7, 1000);
  Http1Peer peer;
  peer.send(kPost + "AUTHORIZATION:  Bearer t \r\nContent-Length: 3\r\n\r\none" + kPost +
                "Transfer-Encoding: chunked\r\n\r\n1;x=y\r\nt\r\n2\r\nwo\r\n0\r\nA: b\r\n\r\n",
            piece);
  REQUIRE(peer.exchanges.size() == 1);
  const Exchange& first = *peer.exchanges[0];
  CHECK(first.head.path == "/v3/kv/put");
  CHECK(first.head.token == "t");
  CHECK(first.input.view() == "one");
  CHECK(peer.answer("ok") == kAnswerHead + "Content-Length: 2\r\n\r\nok");
  CHECK(first.is_closed);
  peer.send("");
  REQUIRE(peer.exchanges.size() == 2);
  CHECK(peer.exchanges[1]->input.view() == "two");
  CHECK(peer.exchanges[1]->is_input_complete);
  CHECK(peer.exchanges[1]->head.token.empty());
}

TEST_CASE("etcd, HTTP/1: each line of a stream is a chunk") {
  Http1Peer peer;
  peer.send(kPost + "\r\n");
  CHECK(peer.answer("a\nbc\n", false) ==
        kAnswerHead + "Transfer-Encoding: chunked\r\n\r\n2\r\na\n\r\n3\r\nbc\n\r\n");
  CHECK(peer.answer("") == "0\r\n\r\n");
  CHECK(peer.wire.wants_input());
}

TEST_CASE("etcd, HTTP/1: a body waits until it is wanted, and is dropped after an early answer") {
  Http1Peer peer;
  peer.send(kPost + "Expect: 100-continue\r\nContent-Length: 300\r\n\r\n");
  CHECK(peer.output() == "HTTP/1.1 100 Continue\r\n\r\n");
  peer.send(std::string(300, 'x'), 50);
  CHECK(peer.exchanges[0]->input.size() == 100);
  CHECK_FALSE(peer.wire.wants_input());
  CHECK(peer.answer("no").ends_with("no"));
  peer.send("");
  CHECK(peer.output().empty());
  CHECK(peer.exchanges[0]->input.size() == 100);
  CHECK(peer.exchanges[0]->is_closed);
  CHECK(peer.unread.empty());
}

TEST_CASE("etcd, HTTP/1: a request with an uncertain length or form is refused") {
  const std::string chunked = kPost + "Transfer-Encoding: chunked\r\n\r\n";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"400", "*1\r\n"},
      {"400", "GET / HTTP/1.1\n"},
      {"400", "GET / HTTP/3.0\r\n"},
      {"400", kPost + "A: b\rc\r\n"},
      {"400", kPost + "Content-Length : 1\r\n"},
      {"400", kPost + " folded\r\n"},
      {"400", kPost + "Content-Length: -1\r\n\r\n"},
      {"400", kPost + "Content-Length: 99999999999999999999\r\n\r\n"},
      {"400", kPost + "Content-Length: 1\r\nContent-Length: 1\r\n\r\n"},
      {"400", kPost + "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"},
      {"400", kPost + "Content-Type: application/grpc\r\n\r\n"},
      {"400", chunked + "x\r\n"},
      {"400", chunked + "1\r\nab\r\n0"},
      {"431", kPost + "A: " + std::string(kMaxHeadBytes, 'b')},
      {"501", kPost + "Transfer-Encoding: gzip\r\n\r\n"},
  };
  for (const auto& [status, request] : cases) {
    INFO(request.substr(0, 100));
    Http1Peer peer;
    peer.send(request);
    CHECK(peer.output().starts_with("HTTP/1.1 " + status));
    CHECK(peer.wire.is_finished());
  }
}

TEST_CASE("etcd, HTTP/1: what Beast tolerates is refused, however it is cut") {
  const std::size_t piece = GENERATE(1, 7, 100'000);
  const std::string chunked = kPost + "Transfer-Encoding: chunked\r\n\r\n";
  std::string headers;
  std::string empty_lines;
  while (headers.size() <= kMaxHeadBytes) headers += "A: b\r\n";
  while (empty_lines.size() <= kMaxHeadBytes) empty_lines += "\r\n";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"400", kPost + "Content-Length:\r\n 1\r\n\r\n"},
      {"400", kPost + "Content-Length: 1, 1\r\n\r\n"},
      {"400", kPost + "A: b\n\n"},
      {"400", chunked + "1;a=\"\n\"\r\n"},
      {"400", chunked + "10000000000000001\r\n"},
      {"431", kPost + headers + "\r\n"},
      {"431", empty_lines},
      {"431", chunked + "1;" + std::string(kMaxHeadBytes, 'a')},
      {"431", chunked + "0\r\n" + headers + "\r\n"},
      {"501", kPost + "Transfer-Encoding: gzip, chunked\r\n\r\n"},
  };
  for (const auto& [status, request] : cases) {
    INFO(request.substr(0, 100));
    Http1Peer peer;
    peer.send(request, piece);
    CHECK(peer.output().starts_with("HTTP/1.1 " + status));
    CHECK(peer.wire.is_finished());
  }
}

TEST_CASE("etcd, HTTP/1: the reply to a corrupt request does not depend on how it is cut") {
  const std::string sample =
      GENERATE(std::string("set apple 0 0 1\r\n1\r\n"), kPost + "A: b\r\nC: d\r\n",
               kPost + "Transfer-Encoding: chunked\r\n\r\n1\r\nt\r\n0\r\nA: b\r\n\r\n");
  const auto reply = [](const std::string& request, std::size_t piece) {
    Http1Peer peer;
    peer.send(request, piece);
    return peer.output();
  };
  for (std::size_t at = 0; at < sample.size(); ++at) {
    for (const char other : {' ', '\r', '\n', '\0', 'x'}) {
      std::string request = sample;
      request[at] = other;
      INFO(request);
      for (const std::size_t piece : {1, 2, 5})
        REQUIRE(reply(request, piece) == reply(request, 999));
    }
  }
  CHECK(reply("set apple 0\r\n", 1).starts_with("HTTP/1.1 400"));
}

TEST_CASE("etcd, HTTP/1: an empty or full chunked body ends, and trailers are ignored") {
  const std::string chunks = GENERATE(std::string(), "64\r\n" + std::string(100, 'x') + "\r\n");
  Http1Peer peer;
  peer.send("\r\n" + kPost + "Transfer-Encoding: chunked\r\n\r\n" + chunks +
                "0\r\nToken: t\r\nConnection: close\r\n\r\n",
            1);
  REQUIRE(peer.exchanges.size() == 1);
  CHECK(peer.exchanges[0]->is_input_complete);
  CHECK(peer.exchanges[0]->head.token.empty());
  CHECK(peer.answer("") == kAnswerHead + "Content-Length: 0\r\n\r\n");
}

TEST_CASE("etcd, HTTP/1: a drain answers the request in flight") {
  Http1Peer peer;
  peer.wire.drain();
  peer.send(kPost + "\r\n");
  peer.wire.drain();
  CHECK_FALSE(peer.wire.is_finished());
  CHECK(peer.answer("") == kAnswerHead + "Content-Length: 0\r\nConnection: close\r\n\r\n");
  CHECK(peer.wire.is_finished());
}

}  // namespace
}  // namespace kvhost::etcd
