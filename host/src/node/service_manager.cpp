#include "node/service_manager.hpp"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>

namespace kvhost::host {

namespace {

// With `patience_s`, it waits for so long if the manager's queue is full.
void send_to_manager(std::string_view state, time_t patience_s) {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view path = variable == nullptr ? "" : variable;
  sockaddr_un address{};
  if (path.empty() || path.size() >= sizeof address.sun_path) return;
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, path.size());
  if (path[0] == '@') address.sun_path[0] = '\0';  // a name in the abstract namespace
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return;
  const timeval patience{patience_s, 0};
  ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  while (::sendto(socket, state.data(), state.size(),
                  MSG_NOSIGNAL | (patience_s == 0 ? MSG_DONTWAIT : 0),
                  reinterpret_cast<const sockaddr*>(&address),
                  static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size())) < 0) {
    if (errno != EINTR) break;
  }
  ::close(socket);
}

}  // namespace

void notify_service_manager(std::string_view state) {
  // A lost READY=1 gets the node killed. The other messages must not delay a stop for long.
  send_to_manager(state, state == "READY=1" ? 300 : 5);
}

ServiceWatchdog::ServiceWatchdog() {
  const char* const limit = std::getenv("WATCHDOG_USEC");
  const char* const process = std::getenv("WATCHDOG_PID");
  if (limit == nullptr || (process != nullptr && std::strtol(process, nullptr, 10) != ::getpid())) {
    return;
  }
  // Frequent messages leave almost the whole limit for a pause of the machine.
  interval_ = std::chrono::microseconds(std::strtoll(limit, nullptr, 10) / 30);
}

void ServiceWatchdog::report(bool is_live) {
  const auto now = std::chrono::steady_clock::now();
  if (interval_.count() <= 0 || (is_live && now < next_)) return;
  next_ = now + interval_;
  // Either is sent again soon.
  send_to_manager(is_live ? "WATCHDOG=1" : "WATCHDOG=trigger", /*patience_s=*/0);
}

}  // namespace kvhost::host
