#include "net/http_connection.hpp"

#include <string>
#include <utility>

namespace kvhost::http {

void HttpConnection::on_open(const NetPeer& peer) {
  session_ = std::make_shared<HttpSession>(loop_.service, std::string(peer.address),
                                           shared_from_this(), peer.connection);
  session_->on_change([this] { contain([this] { step(); }); });
  is_counted_ = !peer.is_over_limit;
  if (is_counted_) {
    loop_.service.metrics.connection_opened();
  } else if (!peer.refusal.empty()) {
    session_->refuse(
        Status(StatusCode::PROTOCOL_ERROR, std::string(peer.refusal) + "; use https://")
            .with_reason(KVH_REASON_TLS_REQUIRED),
        400);
  } else {
    loop_.service.metrics.connection_refused();
    session_->refuse(
        {StatusCode::OVERLOADED, "the node has reached its connection limit (max_connections)"},
        503);
  }
  step();
}

std::size_t HttpConnection::on_receive(std::string_view bytes) {
  session_->receive(bytes);
  step();
  return bytes.size();
}

void HttpConnection::on_input_end() {
  session_->receive_end();
  step();
}

void HttpConnection::on_writable(uint64_t sent_bytes) {
  session_->written(sent_bytes);
  step();
}

void HttpConnection::on_deadline() {
  session_->tick();
  step();
}

void HttpConnection::on_drain() {
  session_->drain();
  step();
}

void HttpConnection::on_close() {
  if (is_counted_) loop_.service.metrics.connection_closed();
  if (const auto session = std::exchange(session_, nullptr)) session->close();
}

void HttpConnection::step() {
  if (session_->aborted()) return abort();
  if (session_->has_output()) {
    const std::vector<std::string> output = session_->take_output();
    loop_.pieces.clear();
    for (const std::string& piece : output) loop_.pieces.push_back(detail::to_bytes(piece));
    send(loop_.pieces);
  }
  if (session_->finished()) return close();
  const HttpSession::Held held = session_->held();
  set_held(held.input, held.output);
  set_paused(!session_->wants_input());
  const std::chrono::nanoseconds due =
      session_->deadline().value_or(TimePoint()).time_since_epoch();
  set_deadline(static_cast<uint64_t>(due.count()));
}

}  // namespace kvhost::http
