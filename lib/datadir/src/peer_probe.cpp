#include "kvhost/datadir/peer_probe.hpp"

#include <ifaddrs.h>
#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <memory>
#include <system_error>

#include "kvhost/listen.hpp"

namespace kvhost::host {
namespace {

using AddressList = std::unique_ptr<addrinfo, detail::AddressListEnd>;
using Hosts = std::vector<std::string>;

// Returns null if the name is unknown.
AddressList resolve_peer(const std::string& peer) {
  const auto address = Address::parse(peer);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (!address || ::getaddrinfo(address->host.c_str(), std::to_string(address->port).c_str(),
                                &hints, &found) != 0) {
    return nullptr;
  }
  return AddressList(found);
}

// Returns 0 or an errno. A timeout is EINPROGRESS.
int try_connecting(const addrinfo& to) {
  const ScopedFd socket(::socket(to.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket.is_open()) return errno;
  const timeval patience{1, 0};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  return ::connect(socket.get(), to.ai_addr, to.ai_addrlen) == 0 ? 0 : errno;
}

// Leaves out the zone, because each machine has its own names for its interfaces.
void add_host(const sockaddr* address, Hosts& hosts) {
  if (address == nullptr || (address->sa_family != AF_INET && address->sa_family != AF_INET6)) {
    return;
  }
  std::array<char, NI_MAXHOST> text{};
  const socklen_t size = address->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
  if (::getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0)
    return;
  const std::string host = text.data();
  hosts.push_back(host.substr(0, host.find('%')));
}

Hosts hosts_of(const std::string& address) {
  Hosts hosts;
  const AddressList list = resolve_peer(address);
  for (const addrinfo* at = list.get(); at != nullptr; at = at->ai_next)
    add_host(at->ai_addr, hosts);
  return hosts;
}

Hosts hosts_of_listener(const std::string& listen) {
  const std::string host = Address::parse(listen).value_or(Address()).host;
  if (!host.empty() && host != "0.0.0.0" && host != "::") return hosts_of(listen);
  Hosts hosts;
  ifaddrs* interfaces = nullptr;
  if (::getifaddrs(&interfaces) != 0) return hosts;
  for (const ifaddrs* at = interfaces; at != nullptr; at = at->ifa_next)
    add_host(at->ifa_addr, hosts);
  ::freeifaddrs(interfaces);
  // The listener accepts all of 127.0.0.0/8, which the interface does not list.
  hosts.emplace_back(support::kAnyLoopbackHost);
  return hosts;
}

bool are_loopback(const Hosts& hosts) {
  return !hosts.empty() && std::ranges::all_of(hosts, [](const std::string& host) {
    return Address{host, 0}.is_loopback();
  });
}

// A refusal shows that the path is open, because the new strategy does not listen yet.
std::string why_unreachable(const std::string& address) {
  const AddressList list = resolve_peer(address);
  int error = 0;
  for (const addrinfo* at = list.get(); at != nullptr; at = at->ai_next) {
    error = try_connecting(*at);
    // One lost packet or a signal must not refuse the change.
    if (error == EINPROGRESS || error == EINTR) error = try_connecting(*at);
    if (error == 0 || error == ECONNREFUSED) return {};
  }
  if (list == nullptr) return "this member cannot resolve that name";
  return "this member cannot reach that address (" +
         std::generic_category().message(error == EINPROGRESS ? ETIMEDOUT : error) + ")";
}

}  // namespace

bool has_peer_stopped(const std::string& peer) {
  const AddressList list = resolve_peer(peer);
  for (const addrinfo* at = list.get(); at != nullptr; at = at->ai_next) {
    if (try_connecting(*at) != ECONNREFUSED) return false;
  }
  return list != nullptr;
}

Status examine_peers(const std::vector<support::ViewPeer>& running, const std::string& listen,
                     support::PreparedSection& section) {
  section.own_hosts = hosts_of_listener(listen);
  // The option address is the operator's statement of how peers reach a member behind NAT.
  if (section.address != listen) {
    std::ranges::copy(hosts_of(section.address), std::back_inserter(section.own_hosts));
  }
  for (const support::ViewPeer& peer : running) {
    const std::string listed = support::value_named(section.peers, peer.id);
    if (listed.empty()) continue;
    const Hosts hosts = hosts_of(listed);
    const Hosts working = hosts_of(peer.address);
    // A running peer would log the probe.
    std::string problem = listed == peer.address && !hosts.empty() ? "" : why_unreachable(listed);
    const Hosts local = hosts_of_listener(":0");
    const bool is_elsewhere = !working.empty() && !are_loopback(working) &&
                              std::ranges::find_first_of(working, local) == working.end();
    if (are_loopback(hosts) && is_elsewhere) {
      problem = "that is this member's own machine";
    }
    if (!problem.empty()) {
      std::string text = "[replication.options] peers lists " + peer.id;
      text.append(" at ").append(listed).append(", but ").append(problem);
      return {StatusCode::CONFIG_ERROR,
              text.append("; it reaches that peer at ") + peer.address + " now"};
    }
    if (std::ranges::find_first_of(hosts, working) == hosts.end()) {
      section.moved_peers.emplace_back(peer.id, hosts);
    }
  }
  return {};
}

}  // namespace kvhost::host
