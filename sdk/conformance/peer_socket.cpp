#include "peer_socket.hpp"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cstdio>
#include <fstream>
#include <sstream>
#include <string>

#include "kvhost/listen.hpp"

namespace kvhost::conformance {
namespace {

// Describes the connection as the peer sees it. Returns nothing after a reset.
std::optional<inet_diag_sockid> peer_socket_id(int socket) {
  sockaddr_in own{};
  sockaddr_in peer{};
  socklen_t length = sizeof(own);
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&own), &length) != 0 ||
      ::getpeername(socket, reinterpret_cast<sockaddr*>(&peer), &length) != 0) {
    return std::nullopt;
  }
  return inet_diag_sockid{.idiag_sport = peer.sin_port,
                          .idiag_dport = own.sin_port,
                          .idiag_src = {peer.sin_addr.s_addr},
                          .idiag_dst = {own.sin_addr.s_addr},
                          .idiag_if = 0,
                          .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}};
}

template <typename Body>
struct NetlinkMessage {
  nlmsghdr header;
  Body body;
};

}  // namespace

std::optional<ino_t> query_peer_inode(int socket) {
  const auto id = peer_socket_id(socket);
  if (!id) return 0;
  NetlinkMessage<inet_diag_req_v2> request{};
  request.header.nlmsg_len = sizeof(request);
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = AF_INET;
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.id = *id;

  const ScopedFd kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!kernel.is_open()) return std::nullopt;
  // The kernel queues its reply before send() returns.
  NetlinkMessage<inet_diag_msg> reply{};
  const bool has_reply = ::send(kernel.get(), &request, sizeof(request), 0) == sizeof(request) &&
                         ::recv(kernel.get(), &reply, sizeof(reply), MSG_DONTWAIT) == sizeof(reply);
  if (!has_reply || reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) return std::nullopt;
  return reply.body.idiag_inode;
}

ino_t scan_for_peer_inode(int socket) {
  constexpr int kColumnsBeforeInode = 9;
  const auto id = peer_socket_id(socket);
  if (!id) return 0;
  std::array<char, 32> addresses{};
  (void)std::snprintf(addresses.data(), addresses.size(), "%08X:%04X %08X:%04X", id->idiag_src[0],
                      ntohs(id->idiag_sport), id->idiag_dst[0], ntohs(id->idiag_dport));
  std::ifstream table("/proc/net/tcp");
  for (std::string line; std::getline(table, line);) {
    if (line.find(addresses.data()) == std::string::npos) continue;
    std::istringstream row(line);
    std::string skipped;
    for (int i = 0; i < kColumnsBeforeInode; ++i) row >> skipped;
    ino_t inode = 0;
    row >> inode;
    return inode;
  }
  return 0;
}

}  // namespace kvhost::conformance
