// One connection to a peer: greeting, frames both ways, pings, and its end.
//
// Threads:   one, the loop's.
// Lifetime:  by shared_ptr; handlers keep it until the socket is closed.
// Errors:    on_closed says why, once.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/stream.hpp"
#include "protocol/messages.hpp"
#include "wire/frame.hpp"
#include "wire/hello.hpp"
#include "wire/outbox.hpp"

namespace kvhost::leader_follower {

struct LinkSettings {
  uint64_t max_frame_bytes = 0;
  // The link is closed when more than this, plus two batches, waits for a peer that does not read.
  uint64_t max_output_bytes = uint64_t{128} << 20;
  Nanos ping = 500 * kMillisecond;
  Nanos silence = 3 * kSecond;  // a link that hears nothing for so long is given up
};

class Link : public std::enable_shared_from_this<Link> {
 public:
  struct Callbacks {
    std::function<Hello()> own_hello;
    // The peer has said who it is: shall it be admitted?
    std::function<Status(Link&, const Hello&)> on_hello;
    std::function<void(Link&)> on_up;
    // Called regularly while the link is up; a failure closes the link.
    std::function<Status(const Hello&)> on_report;
    std::function<void(Link&, Message)> on_message;
    std::function<void(Link&, const Status&)> on_closed;
  };
  Link(boost::asio::io_context& loop, std::shared_ptr<Stream> stream, bool is_client,
       LinkSettings settings, Callbacks callbacks, std::string address);

  void open();
  void send(const Message& message);
  void close(Status why);
  bool is_up() const { return is_up_; }
  bool is_client() const { return is_client_; }
  uint64_t queued_bytes() const { return outbox_.bytes(); }
  bool is_closed() const { return is_closed_; }
  const Hello& hello() const { return hello_; }
  NodeKey key() const { return hello_.peer.key(); }
  const std::string& address() const { return address_; }
  const Stream& stream() const { return *stream_; }

 private:
  void read();
  void write();
  void feed(FrameReader& reader, std::string_view bytes, void (Link::*take_frame)(const Frame&));
  void take(const Frame& frame);
  void take_message(const Frame& frame);
  void judge();
  void written(boost::system::error_code failure);
  void take_report();
  void maybe_up();
  void watch();

  std::shared_ptr<Stream> stream_;
  const bool is_client_;
  const LinkSettings settings_;
  Callbacks callbacks_;
  const std::string address_;
  boost::asio::steady_timer timer_;
  FrameReader reader_;
  FrameReader piece_reader_;
  std::vector<char> room_;
  Outbox outbox_;
  Hello hello_;
  bool has_hello_ = false;
  bool is_judged_ = false;
  bool is_admitted_ = false;    // by us
  bool has_admission_ = false;  // of the peer
  bool is_up_ = false;
  bool is_closed_ = false;
  bool closes_after_write_ = false;
  Status farewell_;
  std::chrono::steady_clock::time_point heard_;
};

}  // namespace kvhost::leader_follower
