// The messages and connections of the strategy in fixed_leader.cpp.
//
// Threads:   one thread uses a Link.
// Lifetime:  a Link closes its socket.
// Errors:    any failure breaks the Link for good.
#pragma once

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

namespace fixed_leader {

enum class Type : std::uint8_t {
  kHello,    // id: the incarnation, number: the last index, body: the node's id
  kAdopt,    // id: the incarnation
  kRefuse,   // body: the reason
  kReport,   // body: the member report
  kEntry,    // id: the index, number: the timestamp, body: the batch
  kStored,   // id: the follower's last index
  kCommit,   // id: the commit index
  kPropose,  // id: the request, body: the batch
  kOutcome,  // id: the request, body: the encoded outcome
  kBarrier,  // id: the request
  kGrant,    // id: the request, number: the time, body: the index in decimal
};

struct Message {
  Type type = Type::kHello;
  std::uint64_t id = 0;
  std::uint64_t number = 0;
  std::string body;
};

// Starts to connect to HOST:PORT, and returns the socket or -1. A later failure shows in
// Link::transfer().
inline int dial(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  addrinfo* found = nullptr;
  if (::getaddrinfo(address.substr(0, colon).c_str(), address.substr(colon + 1).c_str(), nullptr,
                    &found) != 0) {
    return -1;
  }
  const int fd = ::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0) (void)::connect(fd, found->ai_addr, found->ai_addrlen);
  ::freeaddrinfo(found);
  return fd;
}

// Owns a non-blocking socket. Both ends must have the same byte order.
class Link {
 public:
  explicit Link(int fd) : fd_(fd) {
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;
  ~Link() { ::close(fd_); }

  void send(Type type, std::uint64_t id, std::uint64_t number = 0, std::string_view body = {}) {
    const Header header{kMagic, static_cast<std::uint64_t>(type), id, number, body.size()};
    output_.append(reinterpret_cast<const char*>(&header), sizeof(header)).append(body);
  }

  void transfer() {
    if (!output_.empty())
      output_.erase(0, moved(::send(fd_, output_.data(), output_.size(), MSG_NOSIGNAL)));
    std::array<char, 16384> buffer{};
    input_.append(buffer.data(), moved(::recv(fd_, buffer.data(), buffer.size(), 0)));
  }

  std::optional<Message> next() {
    Header header{};
    if (is_broken_ || input_.size() < sizeof(header)) return {};
    std::memcpy(&header, input_.data(), sizeof(header));
    is_broken_ = header.magic != kMagic;
    if (is_broken_ || input_.size() - sizeof(header) < header.size) return {};
    Message message{static_cast<Type>(header.type), header.id, header.number,
                    input_.substr(sizeof(header), header.size)};
    input_.erase(0, sizeof(header) + header.size);
    return message;
  }

  pollfd interest() const {
    return {fd_, static_cast<short>(output_.empty() ? POLLIN : POLLIN | POLLOUT), 0};
  }
  bool is_broken() const { return is_broken_; }
  void reject() { is_broken_ = true; }

 private:
  static constexpr std::uint64_t kMagic = 0x31'4c'2d'44'45'58'49'46;  // "FIXED-L1"
  struct Header {
    std::uint64_t magic, type, id, number, size;
  };

  std::size_t moved(ssize_t result) {
    if (result > 0) return static_cast<std::size_t>(result);
    if (result == 0 || (errno != EAGAIN && errno != EINTR)) is_broken_ = true;
    return 0;
  }

  int fd_;
  bool is_broken_ = false;
  std::string input_;
  std::string output_;
};

}  // namespace fixed_leader
