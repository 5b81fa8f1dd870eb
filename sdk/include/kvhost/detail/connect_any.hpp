// Opens a TCP connection to whichever address of a host name answers first.
//
// An address that drops packets must not use up the caller's time, and a slow one must not be
// given up. The attempts therefore overlap: the next one begins when the last has failed or has
// been silent for kNextAddressDelay, as in RFC 8305.
//
// Threads:   any. The deadline does not limit the resolver.
// Errors:    CONNECTION_FAILED, with the reason of the resolver or of the last failed attempt.
#pragma once

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "kvhost/listen.hpp"

namespace kvhost::detail {

inline constexpr std::chrono::milliseconds kNextAddressDelay{250};

class ConnectAttempts {
 public:
  bool empty() const { return sockets_.empty(); }
  // The errno of the last failure, or 0.
  int error() const { return error_; }

  // Returns false if the attempt has already failed.
  bool begin(const addrinfo& address) {
    ScopedFd socket(::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket.is_open() || (::connect(socket.get(), address.ai_addr, address.ai_addrlen) != 0 &&
                              errno != EINPROGRESS)) {
      error_ = errno;
      return false;
    }
    sockets_.push_back(std::move(socket));
    return true;
  }

  // Waits until an attempt ends, at most until `limit`. Returns its socket if it has succeeded.
  ScopedFd wait(std::chrono::steady_clock::time_point limit) {
    std::vector<pollfd> polled;
    polled.reserve(sockets_.size());
    for (const ScopedFd& socket : sockets_) polled.push_back({socket.get(), POLLOUT, 0});
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(limit - std::chrono::steady_clock::now());
    const auto timeout_ms = static_cast<int>(std::clamp<int64_t>(left.count(), 0, 3'600'000));
    if (::poll(polled.data(), polled.size(), timeout_ms) < 0 && errno != EINTR) {
      error_ = errno;
      sockets_.clear();
      return {};
    }
    const auto ended =
        std::find_if(polled.begin(), polled.end(), [](pollfd one) { return one.revents != 0; });
    if (ended == polled.end()) return {};
    const auto at = sockets_.begin() + (ended - polled.begin());
    ScopedFd socket = std::move(*at);
    sockets_.erase(at);
    socklen_t size = sizeof(error_);
    ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error_, &size);
    return error_ == 0 ? std::move(socket) : ScopedFd();
  }

 private:
  std::vector<ScopedFd> sockets_;
  int error_ = 0;
};

// Returns a non-blocking socket.
inline Result<ScopedFd> connect_any(const Address& to,
                                    std::chrono::steady_clock::time_point deadline) {
  using Clock = std::chrono::steady_clock;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int code = ::getaddrinfo(to.host.c_str(), std::to_string(to.port).c_str(), &hints, &found);
  if (code != 0) return Status(StatusCode::CONNECTION_FAILED, ::gai_strerror(code));
  const std::unique_ptr<addrinfo, AddressListEnd> addresses(found);
  int untried = 0;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) ++untried;

  ConnectAttempts attempts;
  const addrinfo* next = found;
  while (next != nullptr || (!attempts.empty() && Clock::now() < deadline)) {
    Clock::time_point limit = deadline;
    if (next != nullptr) {
      const Clock::time_point now = Clock::now();
      // A short deadline shortens the delay, so that every address gets its turn.
      const Clock::duration share = (deadline - now) / untried--;
      if (!attempts.begin(*std::exchange(next, next->ai_next))) continue;
      if (next != nullptr) limit = now + std::min<Clock::duration>(kNextAddressDelay, share);
    }
    if (ScopedFd socket = attempts.wait(limit); socket.is_open()) return socket;
  }
  // A refusal says more than silence does, but a missing route to another address does not.
  const bool has_timed_out = !attempts.empty() && attempts.error() != ECONNREFUSED;
  return Status(StatusCode::CONNECTION_FAILED,
                has_timed_out ? "timed out" : std::generic_category().message(attempts.error()));
}

}  // namespace kvhost::detail
