// Feeds arbitrary bytes to what the etcd transport parses before it calls the store: one of its
// wires, the formats around a message, and the checks of a transaction. Nothing may crash, and the
// wire must close every exchange.
//
// The first byte is the size of the pieces in which the rest arrives; 0 means all at once.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "api/request_checks.hpp"
#include "api/txn_path.hpp"
#include "http/http1_wire.hpp"
#include "http/http2_wire.hpp"
#include "rpc/framing.hpp"

namespace {

using namespace kvhost::etcd;

struct EchoExchange final : Exchange {
  EchoExchange() { wanted_input_bytes = 1 << 20; }
  void on_change() override {}
};

void check_body(const Exchange& exchange) {
  static const JsonCodec kJson;
  const std::string_view body = exchange.input.view();
  static_cast<void>(parse_grpc_timeout(exchange.head.timeout));
  static_cast<void>(json_error({GrpcCode::kNotFound, exchange.head.path}, body));
  pb::TxnRequest txn;
  const kvhost::Status parsed =
      exchange.head.is_grpc && body.size() >= kPrefixBytes
          ? parse_message(body.substr(kPrefixBytes, message_length(body)), txn)
          : kJson.parse(body.substr(0, json_object_length(body)), txn);
  if (!parsed.is_ok() || !check_request(txn, 128).is_ok()) return;
  pb::TxnResponse response;
  for (const auto& condition : TxnPath::select(txn, {}, response).conditions) {
    if (to_comparison(condition).key.empty()) std::abort();
  }
}

void answer(Wire& wire, Exchange& exchange) {
  if (exchange.is_closed || !exchange.is_input_complete || exchange.is_output_complete) return;
  check_body(exchange);
  exchange.is_output_complete = exchange.status != 0;
  exchange.status = 200;
  exchange.content_type = "text/plain";
  exchange.output.tail() += exchange.input.view();
  if (exchange.head.is_grpc) exchange.trailers = {{"grpc-status", "0"}};
  wire.update(exchange);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::size_t step = data[0] == 0 ? size : data[0];
  std::vector<std::shared_ptr<Exchange>> exchanges;
  const auto make = [&] { return exchanges.emplace_back(std::make_shared<EchoExchange>()); };
  std::unique_ptr<Wire> wire = std::make_unique<Http1Wire>(make);
  if (bytes.starts_with(kHttp2Preface)) wire = std::make_unique<Http2Wire>(make, 8);
  for (std::string unread; !bytes.empty() && !wire->is_finished();) {
    unread += bytes.substr(0, step);
    bytes.remove_prefix(std::min(step, bytes.size()));
    unread.erase(0, wire->receive(unread));
    if (bytes.empty()) wire->drain();
    for (int round = 0; round < 2; ++round) {
      for (const auto& exchange : exchanges) answer(*wire, *exchange);
      std::string output;
      wire->produce(output, 1 << 20);
    }
  }
  wire.reset();
  if (!std::ranges::all_of(exchanges, &Exchange::is_closed)) std::abort();
  return 0;
}
