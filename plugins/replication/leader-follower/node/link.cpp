#include "node/link.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "wire/message_codec.hpp"

namespace kvhost::leader_follower {

using boost::system::error_code;

namespace {

constexpr std::size_t kReadBytes = 256 << 10;

// What begins like another protocol begins no frame: that would be too long.
Status check_protocol(std::string_view bytes) {
  const bool is_tls = bytes.size() >= 3 && (bytes[0] == 0x15 || bytes[0] == 0x16) && bytes[1] == 3;
  if (is_tls) {
    return {StatusCode::PROTOCOL_ERROR,
            "the peer uses TLS, but this node does not; set tls_ca, tls_cert and tls_key on all "
            "nodes or on none"};
  }
  for (const std::string_view begin : {"HTTP/", "POST /", "GET /"}) {
    if (!bytes.starts_with(begin)) continue;
    return {StatusCode::PROTOCOL_ERROR,
            "the peer speaks HTTP, so it may be using raft; all nodes of a cluster must use the "
            "same replication strategy"};
  }
  return {};
}

}  // namespace

Link::Link(boost::asio::io_context& loop, std::shared_ptr<Stream> stream, bool is_client,
           LinkSettings settings, Callbacks callbacks, std::string address)
    : stream_(std::move(stream)),
      is_client_(is_client),
      settings_(settings),
      callbacks_(std::move(callbacks)),
      address_(std::move(address)),
      timer_(loop),
      reader_(kMaxHelloBytes),
      piece_reader_(settings.max_frame_bytes),
      room_(kReadBytes),
      heard_(std::chrono::steady_clock::now()) {}

void Link::open() {
  watch();
  stream_->shake_hands(is_client_, [self = shared_from_this()](const Status& shaken) {
    if (self->is_closed_) return;
    if (!shaken.is_ok()) return self->close(shaken);
    const Hello own = self->callbacks_.own_hello();
    self->outbox_.add_frame(kHelloFrame, own.encode());
    self->outbox_.add_frame(kPingFrame, own.encode_ping());
    self->write();
    self->read();
  });
}

void Link::send(const Message& message) {
  if (!is_up_ || is_closed_) return;
  if (queued_bytes() > settings_.max_output_bytes + 2 * outbox_.largest_slice_bytes()) {
    return close(Status(StatusCode::OVERLOADED, "the peer is not reading the data sent to it"));
  }
  outbox_.add(message);
  write();
}

void Link::write() {
  if (outbox_.is_writing() || is_closed_ || queued_bytes() == 0) return;
  const std::string_view bytes = outbox_.begin_write();
  stream_->write(
      boost::asio::buffer(bytes.data(), bytes.size()),
      [self = shared_from_this()](error_code failure, std::size_t) { self->written(failure); });
}

void Link::written(error_code failure) {
  outbox_.end_write();
  if (is_closed_) return;
  if (failure) return close({StatusCode::CONNECTION_FAILED, failure.message()});
  if (closes_after_write_ && queued_bytes() == 0) return close(farewell_);
  write();
}

void Link::read() {
  stream_->read_some(boost::asio::buffer(room_),
                     [self = shared_from_this()](error_code failure, std::size_t bytes) {
                       if (self->is_closed_) return;
                       if (failure)
                         return self->close({StatusCode::CONNECTION_FAILED, failure.message()});
                       self->heard_ = std::chrono::steady_clock::now();
                       const std::string_view got(self->room_.data(), bytes);
                       if (!self->has_hello_) {
                         if (const Status known = check_protocol(got); !known) {
                           return self->close(known);
                         }
                       }
                       self->feed(self->reader_, got, &Link::take);
                       if (!self->is_closed_) self->read();
                     });
}

void Link::feed(FrameReader& reader, std::string_view bytes,
                void (Link::*take_frame)(const Frame&)) {
  reader.feed(bytes);
  while (!is_closed_) {
    auto frame = reader.next();
    if (!frame) return close(frame.error());
    if (!frame->has_value()) return;
    (this->*take_frame)(**frame);
  }
}

void Link::take(const Frame& frame) {
  if (closes_after_write_) return;
  if (!has_hello_) {
    if (frame.type != kHelloFrame) {
      return close({StatusCode::PROTOCOL_ERROR,
                    "expected a handshake, found a frame of type " + std::to_string(frame.type)});
    }
    const auto hello = Hello::decode(*frame.payload);
    if (!hello) return close(hello.error());
    has_hello_ = true;
    hello_ = *hello;
    if (hello_.version != kProtocolVersion) judge();
    return;
  }
  if (frame.type == kPingFrame) {
    if (const Status whole = hello_.decode_ping(*frame.payload); !whole) return close(whole);
  }
  // The frame after the greeting is a ping with the details, or a level 1 node's verdict.
  if (!is_judged_) judge();
  if (closes_after_write_) return;
  if (frame.type == kVerdictFrame && !has_admission_) {
    const Status verdict = decode_verdict(*frame.payload);
    if (!verdict.is_ok()) return close(verdict.with_context("refused by the peer"));
    has_admission_ = true;
    return maybe_up();
  }
  if (frame.type == kPingFrame) return take_report();
  if (!is_up_) {
    return close({StatusCode::PROTOCOL_ERROR, "received a message of type " +
                                                  std::to_string(frame.type) +
                                                  " before the handshake completed"});
  }
  if (frame.type == kPieceFrame) return feed(piece_reader_, *frame.payload, &Link::take_message);
  take_message(frame);
}

void Link::take_message(const Frame& frame) {
  auto message = decode(frame.type, frame.payload, 0);
  if (!message) return close(message.error());
  callbacks_.on_message(*this, std::move(*message));
}

void Link::take_report() {
  if (!is_up_) return;
  if (const Status accepted = callbacks_.on_report(hello_); !accepted) close(accepted);
}

void Link::judge() {
  is_judged_ = true;
  const Status verdict = callbacks_.on_hello(*this, hello_);
  outbox_.add_frame(kVerdictFrame, encode_verdict(verdict));
  if (verdict.is_ok()) {
    is_admitted_ = true;
  } else {
    closes_after_write_ = true;
    farewell_ = verdict;
  }
  write();
  maybe_up();
}

void Link::maybe_up() {
  if (!is_admitted_ || !has_admission_ || is_up_) return;
  reader_.set_max_payload_bytes(settings_.max_frame_bytes);
  if (hello_.peer.details && hello_.peer.details->accepts_pieces) outbox_.use_pieces();
  is_up_ = true;
  callbacks_.on_up(*this);
}

void Link::watch() {
  timer_.expires_after(std::chrono::nanoseconds(settings_.ping));
  timer_.async_wait([weak = weak_from_this()](error_code stopped) {
    const auto self = weak.lock();
    if (stopped || !self || self->is_closed_) return;
    const auto silence = std::chrono::steady_clock::now() - self->heard_;
    if (silence > std::chrono::nanoseconds(self->settings_.silence)) {
      return self->close(
          {StatusCode::CONNECTION_FAILED, "timed out waiting for data from the peer"});
    }
    if (self->is_up_) {
      self->outbox_.add_frame(kPingFrame, self->callbacks_.own_hello().encode_ping());
      self->write();
    }
    // A level 1 node sends no reports, and the cluster's level may have risen.
    if (!self->hello_.peer.details) self->take_report();
    if (self->is_closed_) return;
    self->watch();
  });
}

void Link::close(Status why) {
  if (std::exchange(is_closed_, true)) return;
  timer_.cancel();
  stream_->close();
  const auto closed = std::move(callbacks_.on_closed);
  closed(*this, why);
}

}  // namespace kvhost::leader_follower
