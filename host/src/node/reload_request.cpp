#include "node/reload_request.hpp"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <fstream>
#include <random>
#include <system_error>

#include "kvhost/listen.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::minutes kReloadPatience{2};
constexpr std::chrono::seconds kReloadRepetition{15};
constexpr std::size_t kMaxReloadAnswerBytes = 32 << 10;

// `attach` is bind() or connect(). The result is closed if that has failed.
ScopedFd reload_socket(int number, int (*attach)(int, const sockaddr*, socklen_t)) {
  const std::string name = '\0' + ("kvhost-reload-1-" + std::to_string(number));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(address.sun_path, name.size());
  ScopedFd made(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const auto bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
  if (attach(made.get(), reinterpret_cast<const sockaddr*>(&address), bytes) != 0) made.reset();
  return made;
}

// Every user can reach an abstract socket.
bool is_connected_to(const ScopedFd& connection, pid_t process) {
  ucred peer{};
  socklen_t bytes = sizeof peer;
  return ::getsockopt(connection.get(), SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0 &&
         peer.pid == process;
}

// A node blocks SIGHUP from its start. The signal would end most other programs.
bool may_be_a_node(pid_t process) {
  std::ifstream status("/proc/" + std::to_string(process) + "/status");
  std::string field;
  while (status >> field && field != "SigBlk:") {
  }
  uint64_t blocked = 0;
  return !(status >> std::hex >> blocked) || (blocked >> (SIGHUP - 1) & 1) != 0;
}

Result<std::string> await_reload_answer(const ScopedFd& listener, pid_t node, sigval request) {
  auto repeat_at = std::chrono::steady_clock::now() + kReloadRepetition;
  const auto deadline = std::chrono::steady_clock::now() + kReloadPatience;
  ScopedFd connection;
  while (std::chrono::steady_clock::now() < deadline && ::kill(node, 0) == 0) {
    // The kernel drops a SIGHUP while another one is pending.
    if (!connection.is_open() && std::chrono::steady_clock::now() >= repeat_at) {
      ::sigqueue(node, SIGHUP, request);
      repeat_at += kReloadRepetition;
    }
    pollfd wanted{(connection.is_open() ? connection : listener).get(), POLLIN, 0};
    if (::poll(&wanted, 1, 100) <= 0) continue;
    if (!connection.is_open()) {
      connection.reset(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
      if (!is_connected_to(connection, node)) connection.reset();
      continue;
    }
    std::string answer(kMaxReloadAnswerBytes, '\0');
    const ssize_t bytes = ::recv(connection.get(), answer.data(), answer.size(), 0);
    if (bytes <= 0) break;
    answer.resize(static_cast<std::size_t>(bytes));
    if (answer.front() == '+') return answer.substr(1);
    return Status(StatusCode::CONFIG_ERROR, answer.substr(1));
  }
  return Status(StatusCode::IO_ERROR,
                "process " + std::to_string(node) +
                    " has not confirmed the reload, so read its log; it may have stopped, be "
                    "older than 0.4.0, or run in another container");
}

}  // namespace

Result<std::string> request_reload(pid_t node) {
  if (!may_be_a_node(node)) {
    return Status(StatusCode::IO_ERROR, "process " + std::to_string(node) +
                                            " is not a kvhost node; it was sent no signal");
  }
  sigval value{};
  value.sival_int = static_cast<int>(std::random_device()() >> 1);
  const ScopedFd listener = reload_socket(value.sival_int, &::bind);
  if (!listener.is_open() || ::listen(listener.get(), SOMAXCONN) != 0 ||
      ::sigqueue(node, SIGHUP, value) != 0) {
    const std::string cause = std::generic_category().message(errno);
    return Status(StatusCode::IO_ERROR,
                  "cannot ask process " + std::to_string(node) + " to reload: " + cause);
  }
  return await_reload_answer(listener, node, value);
}

void answer_reload(ReloadRequester requester, const Result<std::string>& outcome) {
  if (requester.process == 0) return;
  const ScopedFd connection = reload_socket(requester.number, &::connect);
  if (!is_connected_to(connection, requester.process)) return;
  const std::string answer = outcome ? "+" + *outcome : "-" + outcome.error().message();
  ::send(connection.get(), answer.data(), std::min(answer.size(), kMaxReloadAnswerBytes),
         MSG_NOSIGNAL);
}

}  // namespace kvhost::host
