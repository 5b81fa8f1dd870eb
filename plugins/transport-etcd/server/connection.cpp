#include "server/connection.hpp"

#include <algorithm>

#include "http/http1_wire.hpp"
#include "http/http2_wire.hpp"

namespace kvhost::etcd {
namespace {

// Further output stays in its exchange, where it slows down the call that makes it.
constexpr std::size_t kMostQueuedBytes = 256 << 10;
constexpr std::size_t kMostCursors = 32;
constexpr uint64_t kMostUnreadReplyBytes = 16 << 20;
constexpr uint64_t kMostRequestBytes = 4 << 20;
// How long a client has to notice that it was asked to leave.
constexpr uint64_t kFarewellNs = 1'000'000'000;

}  // namespace

Connection::Connection(Loop& loop, const NetPeer& peer)
    : loop_(loop),
      local_address_(peer.local_address),
      logins_(peer),
      requests_(kMostRequestBytes) {}

void Connection::on_open(const NetPeer& peer) {
  if (!peer.is_over_limit) return;
  // The protocol is not known yet. A gRPC client fails on this text and tries again.
  const std::string why =
      peer.refusal.empty() ? "the node has reached max_connections" : std::string(peer.refusal);
  send(
      "HTTP/1.1 503 Service Unavailable\r\nCache-Control: no-store\r\nConnection: close\r\n"
      "Content-Length: " +
      std::to_string(why.size() + 1) + "\r\n\r\n" + why + "\n");
  close();
}

std::size_t Connection::on_receive(std::string_view bytes) {
  if (wire_ == nullptr) {
    if (bytes.size() < kHttp2Preface.size() && kHttp2Preface.starts_with(bytes)) return 0;
    const auto make_call = [this] {
      return std::make_shared<Rpc>(std::static_pointer_cast<Connection>(shared_from_this()));
    };
    if (bytes.starts_with(kHttp2Preface)) {
      wire_ = std::make_unique<Http2Wire>(make_call, loop_.environment().options.max_streams);
    } else {
      wire_ = std::make_unique<Http1Wire>(make_call);
    }
    if (is_draining_) wire_->drain();
  }
  note_change();
  const std::size_t consumed = wire_->receive(bytes);
  if (!wire_->wants_input()) set_paused(true);
  return consumed;
}

void Connection::note_change() noexcept {
  if (std::exchange(is_changed_, true)) return;
  loop_.add_changed(std::static_pointer_cast<Connection>(shared_from_this()));
}

void Connection::update(Rpc& rpc) noexcept {
  if (rpc.is_closed) return;
  contain([&] { wire_->update(rpc); });
  note_change();
}

void Connection::change_held(const HeldBytes& before, const HeldBytes& after) noexcept {
  if (before == after) return;
  held_.input += after.input - before.input;
  held_.output += after.output - before.output;
  held_.replies += after.replies - before.replies;
  held_.requests += after.requests - before.requests;
  note_change();
  // The store must see these replies before it answers the other calls of this turn.
  if (held_.output > reported_.output + kMostQueuedBytes) report_held();
}

void Connection::report_held() noexcept {
  if (std::exchange(reported_, held_) != held_) set_held(held_.input, held_.output);
}

void Connection::remove_call(Rpc& rpc) noexcept {
  calls_.erase(&rpc);
  return_cursor(rpc);
}

void Connection::return_cursor(Rpc& rpc) noexcept {
  if (std::exchange(rpc.may_open_cursor, false)) --cursors_;
  note_change();
}

bool Connection::has_free_cursor() const {
  return cursors_ < kMostCursors && held_.replies < kMostUnreadReplyBytes;
}

Task Connection::wait_for_cursor(Rpc& rpc) {
  if (rpc.may_open_cursor) co_return {};
  cursor_waiters_.push_back(&rpc);
  hand_out_cursors();
  while (!rpc.may_open_cursor && rpc.check_wanted().is_ok()) co_await rpc.change(rpc.deadline_ns);
  if (!rpc.may_open_cursor) std::erase(cursor_waiters_, &rpc);
  co_return rpc.check_wanted();
}

void Connection::hand_out_cursors() {
  for (; !cursor_waiters_.empty() && has_free_cursor(); cursor_waiters_.pop_front()) {
    ++cursors_;
    cursor_waiters_.front()->may_open_cursor = true;
    cursor_waiters_.front()->wake();
  }
}

void Connection::write_output() {
  wire_->set_backlog(held_.input + held_.requests);
  if (const uint64_t queued = queued_bytes(); queued < kMostQueuedBytes) {
    std::string output;
    // The last frame may exceed the limit.
    output.reserve(std::min<uint64_t>(held_.output, kMostQueuedBytes - queued) * 9 / 8);
    wire_->produce(output, kMostQueuedBytes - queued);
    if (!output.empty()) send(output);
  }
  // While output is queued, on_writable() follows.
  const bool is_answered = has_input_ended_ && calls_.empty() && queued_bytes() == 0;
  if (wire_->is_finished() || is_answered) return close();
  // A client that has not logged in must not make the node buffer much.
  set_paused(!wire_->wants_input() || logins_.is_first_pending());
}

void Connection::flush() noexcept {
  contain([&] {
    if (wire_ != nullptr) write_output();
    hand_out_cursors();
    report_held();
  });
  is_changed_ = false;
}

void Connection::on_writable(uint64_t /*sent_bytes*/) {
  note_change();
  loop_.run_pending();
}

void Connection::end_streams() {
  is_draining_ = true;
  for (Rpc* const rpc : calls_) rpc->wake();
}

void Connection::on_input_end() {
  if (wire_ == nullptr) return close();
  has_input_ended_ = true;
  end_streams();
  for (Rpc* const rpc : calls_) {
    if (!rpc->is_input_complete) rpc->deadline_ns = 0;
  }
  note_change();
}

void Connection::on_drain() {
  if (wire_ != nullptr) wire_->drain();
  end_streams();
  set_deadline(loop_.now_ns() + kFarewellNs);
  note_change();
}

void Connection::on_deadline() {
  if (wire_ == nullptr) return close();
  wire_->drain();
  note_change();
}

void Connection::on_limit(NetLimit limit) {
  if (wire_ == nullptr) return close();
  if (limit != NetLimit::kIdle) {
    // The host closes the connection next. With a GOAWAY, a client repeats what was not started.
    wire_->drain();
    wire_->drain();
  } else if (!calls_.empty()) {
    wire_->probe();
  } else if (is_draining_) {
    return close();
  } else {
    on_drain();
  }
  write_output();
}

void Connection::on_close() {
  wire_.reset();
  loop_.run_pending();
}

}  // namespace kvhost::etcd
