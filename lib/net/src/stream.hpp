// The bytes of one connection. All socket I/O goes through this class, which encrypts it once
// handshake() has succeeded.
//
// Threads:   its loop's.
// Lifetime:  the owner stays alive until the handlers of its operations have run.
#pragma once

#include <netinet/tcp.h>
#include <poll.h>

#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "kvhost/tls/session.hpp"
#include "reactor.hpp"
#include "tcp_read.hpp"

namespace kvhost::net {

using Socket =
    boost::asio::basic_stream_socket<boost::asio::ip::tcp, boost::asio::io_context::executor_type>;
using boost::system::error_code;

class Stream {
 public:
  Stream(Reactor& reactor, Socket socket) : reactor_(reactor), socket_(std::move(socket)) {
    if (is_tcp_inq_reliable()) set_option(IPPROTO_TCP, TCP_INQ, 1);
    set_option(IPPROTO_TCP, TCP_NODELAY, 1);
    // A client whose machine has vanished is noticed after ten minutes.
    set_option(SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(IPPROTO_TCP, TCP_KEEPIDLE, 300);
    set_option(IPPROTO_TCP, TCP_KEEPINTVL, 100);
    set_option(IPPROTO_TCP, TCP_KEEPCNT, 3);
  }

  int descriptor() { return socket_.native_handle(); }

  // Precedes all I/O. Until close(), `reader` must pass its events to note_readable().
  void watch(Reactor::Reader& reader);
  void note_readable(bool has_failed) {
    is_readable_ = true;
    has_failed_ |= has_failed;
  }
  // If false, the reader gets an event before read() has anything to report.
  bool may_have_input() const { return is_readable_ || has_plaintext_; }

  enum class Handshake : uint8_t { kNeedsInput, kNeedsRoom, kDone, kPlainText, kAbandoned };
  // Advances the TLS handshake without blocking. After kPlainText, the stream is not encrypted.
  Result<Handshake> handshake(const tls::Context& context, const std::string& protocols);
  // After a failed handshake, so that the rest of the input can be discarded.
  void give_up_tls() { tls_.reset(); }
  // Once the handshake has begun.
  const tls::Session& session() const { return *tls_; }

  // Reads what has arrived, which may be nothing.
  std::size_t read(std::span<char> into, error_code& failure) {
    const std::size_t received = has_plaintext_ ? 0 : read_plain(into, failure);
    return tls_ == nullptr ? received : decrypt(into, received, failure);
  }
  template <typename Handler>
  void wait_readable(Handler&& handler) {
    socket_.async_wait(Socket::wait_read, std::forward<Handler>(handler));
  }
  template <typename Handler>
  void wait_writable(Handler&& handler) {
    socket_.async_wait(Socket::wait_write, std::forward<Handler>(handler));
  }
  // Writes what the kernel takes immediately, which may be nothing. The next call must begin with
  // the bytes that were not taken.
  std::size_t write(std::span<const boost::asio::const_buffer> buffers, error_code& failure) {
    return tls_ == nullptr ? write_plain(buffers, failure) : write_encrypted(buffers, failure);
  }
  // Whether the client has ended its side, even if unread bytes precede that.
  bool has_hung_up() { return is_ready(POLLRDHUP); }

  void end_output();
  void close() {
    reactor_.unwatch(std::exchange(registration_, 0));
    error_code ignored;
    socket_.close(ignored);
  }

 private:
  bool is_ready(short event) {
    pollfd probe{descriptor(), event, 0};
    return ::poll(&probe, 1, 0) == 1;
  }
  void set_option(int level, int name, int value) {
    ::setsockopt(descriptor(), level, name, &value, sizeof(value));
  }

  std::size_t read_plain(std::span<char> into, error_code& failure);
  std::size_t write_plain(std::span<const boost::asio::const_buffer> buffers, error_code& failure) {
    const std::size_t sent = buffers.size() == 1 ? socket_.write_some(buffers[0], failure)
                                                 : socket_.write_some(buffers, failure);
    if (failure == boost::asio::error::would_block) failure.clear();
    return sent;
  }
  std::size_t write_encrypted(std::span<const boost::asio::const_buffer> buffers,
                              error_code& failure);
  // Returns whether all of it has left.
  bool flush_ciphertext(error_code& failure);
  // Replaces the `received` bytes of ciphertext in `buffer` with plaintext, and returns its size.
  std::size_t decrypt(std::span<char> buffer, std::size_t received, error_code& failure);

  Reactor& reactor_;
  Reactor::Registration registration_ = 0;
  Socket socket_;
  std::unique_ptr<tls::Session> tls_;
  bool is_readable_ = false;
  bool has_failed_ = false;
  bool has_plaintext_ = false;       // a read may succeed without the socket
  std::size_t unflushed_bytes_ = 0;  // the plaintext of the record that is being sent
};

}  // namespace kvhost::net
