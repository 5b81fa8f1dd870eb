// The bytes of one connection. All socket I/O goes through this class, so an encrypted stream has
// to replace nothing else.
//
// Threads:   its loop's.
// Lifetime:  the owner stays alive until the handlers of its operations have run.
#pragma once

#include <netinet/tcp.h>
#include <poll.h>

#include <boost/asio/ip/tcp.hpp>
#include <span>
#include <utility>

namespace kvhost::net {

using Socket =
    boost::asio::basic_stream_socket<boost::asio::ip::tcp, boost::asio::io_context::executor_type>;
using boost::system::error_code;

class Stream {
 public:
  explicit Stream(Socket socket) : socket_(std::move(socket)) {
    error_code ignored;
    socket_.non_blocking(true, ignored);
    set_option(IPPROTO_TCP, TCP_NODELAY, 1);
    // A client whose machine has vanished is noticed after ten minutes.
    set_option(SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(IPPROTO_TCP, TCP_KEEPIDLE, 300);
    set_option(IPPROTO_TCP, TCP_KEEPINTVL, 100);
    set_option(IPPROTO_TCP, TCP_KEEPCNT, 3);
  }

  int descriptor() { return socket_.native_handle(); }

  template <typename Handler>
  void read(std::span<char> into, Handler&& handler) {
    socket_.async_read_some(boost::asio::buffer(into.data(), into.size()),
                            std::forward<Handler>(handler));
  }
  template <typename Handler>
  void wait_readable(Handler&& handler) {
    socket_.async_wait(Socket::wait_read, std::forward<Handler>(handler));
  }
  template <typename Handler>
  void wait_writable(Handler&& handler) {
    socket_.async_wait(Socket::wait_write, std::forward<Handler>(handler));
  }
  // Writes what the kernel takes immediately, which may be nothing.
  std::size_t write(std::span<const boost::asio::const_buffer> buffers, error_code& failure) {
    const std::size_t sent = buffers.size() == 1 ? socket_.write_some(buffers[0], failure)
                                                 : socket_.write_some(buffers, failure);
    if (failure == boost::asio::error::would_block) failure.clear();
    return sent;
  }
  // Whether the client has ended its side, even if unread bytes precede that.
  bool has_hung_up() {
    pollfd probe{descriptor(), POLLRDHUP, 0};
    return ::poll(&probe, 1, 0) == 1;
  }

  void cancel() {
    error_code ignored;
    socket_.cancel(ignored);
  }
  void end_output() {
    error_code ignored;
    socket_.shutdown(Socket::shutdown_send, ignored);
  }
  void close() {
    error_code ignored;
    socket_.close(ignored);
  }

 private:
  void set_option(int level, int name, int value) {
    ::setsockopt(descriptor(), level, name, &value, sizeof(value));
  }

  Socket socket_;
};

}  // namespace kvhost::net
