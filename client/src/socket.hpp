// A connected TCP socket, and the way to one.
//
// Threads:   a value that owns its descriptor.
// Errors:    CONNECTION_FAILED names the endpoint and the system's reason; INVALID_ARGUMENT an
//            endpoint that is none.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "kvhost/result.hpp"

namespace kvhost::client {

// Moves the bytes of a connected socket without blocking. This class sends plain text. send() and
// receive() may run concurrently.
class Link {
 public:
  explicit Link(int descriptor) : descriptor_(descriptor) {}
  virtual ~Link() = default;

  // Returns false while it waits for the socket.
  virtual Result<bool> handshake() { return true; }
  // Returns how many bytes it has taken, which may be none.
  virtual Result<std::size_t> send(std::string_view bytes);
  // Whether bytes that it has taken still wait for the socket. send() passes them on.
  virtual bool has_unsent() { return false; }
  // Appends what has arrived, which may be nothing. Fails at the end of the stream.
  virtual Status receive(std::string& into);

 private:
  const int descriptor_;
};

class Tls {
 public:
  virtual ~Tls() = default;
  virtual std::unique_ptr<Link> link(const std::string& host, int descriptor) const = 0;
};

class Socket {
 public:
  using Deadline = std::chrono::steady_clock::time_point;

  Socket() = default;
  explicit Socket(int descriptor) : descriptor_(descriptor) {}
  Socket(Socket&& other) noexcept
      : descriptor_(std::exchange(other.descriptor_, -1)), link_(std::move(other.link_)) {}
  Socket& operator=(Socket&& other) noexcept {
    std::swap(descriptor_, other.descriptor_);
    std::swap(link_, other.link_);
    return *this;
  }
  ~Socket();
  int descriptor() const { return descriptor_; }

  // Non-blocking, without Nagle's delay. `tls` is null for plain text.
  static Result<Socket> connect(const std::string& endpoint, const Tls* tls, Deadline deadline);
  Link& link() const { return *link_; }

  Status send_all(std::string_view bytes, Deadline deadline) const;
  // At least one byte; CONNECTION_FAILED at the end of the stream.
  Result<std::string> receive_some(Deadline deadline) const;

 private:
  Status shake_hands(Deadline deadline) const;

  int descriptor_ = -1;
  std::unique_ptr<Link> link_;
};

// Milliseconds until `deadline` for poll(): at least 0, rounded up.
int poll_timeout(Socket::Deadline deadline);

}  // namespace kvhost::client
