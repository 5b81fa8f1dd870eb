// The partition check of `kvctl plugin validate` must know which node opened a connection.
#include "peer_socket.hpp"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <catch2/catch.hpp>

#include "kvhost/listen.hpp"
#include "support/skip.hpp"

namespace {

// Asks for a list of the TCP sockets in no state. A kernel with the feature ends it without error.
bool has_tcp_diagnostics() {
  const struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{{sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0},
            {AF_INET, IPPROTO_TCP, 0, 0, 0, {}}};
  struct {
    nlmsghdr header;
    int error;
  } reply{};
  const kvhost::ScopedFd kernel(::socket(AF_NETLINK, SOCK_DGRAM, NETLINK_SOCK_DIAG));
  if (!kernel.is_open()) return false;
  ::send(kernel.get(), &request, sizeof(request), 0);
  ::recv(kernel.get(), &reply, sizeof(reply), MSG_DONTWAIT);
  return reply.header.nlmsg_type == NLMSG_DONE && reply.error == 0;
}

template <typename Lookup>
void check_peer_lookup(Lookup lookup) {
  using boost::asio::ip::make_address;
  using boost::asio::ip::tcp;
  const auto inode_of = [](tcp::socket& socket) {
    struct stat status {};
    REQUIRE(::fstat(socket.native_handle(), &status) == 0);
    return status.st_ino;
  };
  boost::asio::io_context context;
  tcp::acceptor listener(context, {make_address("127.0.0.1"), 0});
  // The two connections differ only in the client's address.
  tcp::socket first(context, {make_address("127.0.0.201"), 0});
  tcp::socket second(context, {make_address("127.0.0.202"), first.local_endpoint().port()});
  first.connect(listener.local_endpoint());
  tcp::socket from_first = listener.accept();
  second.connect(listener.local_endpoint());
  tcp::socket from_second = listener.accept();
  CHECK(lookup(from_first.native_handle()) == inode_of(first));
  CHECK(lookup(from_second.native_handle()) == inode_of(second));

  first.close();
  CHECK(lookup(from_first.native_handle()) == ino_t{0});
  second.set_option(tcp::socket::linger(true, 0));
  second.close();
  from_second.wait(tcp::socket::wait_read);
  CHECK(lookup(from_second.native_handle()) == ino_t{0});
}

}  // namespace

TEST_CASE("peer socket: the kernel names the other end without a scan") {
  if (!has_tcp_diagnostics()) return kvhost::testing::skip("[kernel] sock_diag is not available");
  check_peer_lookup(kvhost::conformance::query_peer_inode);
}

TEST_CASE("peer socket: a scan finds the other end") {
  check_peer_lookup(kvhost::conformance::scan_for_peer_inode);
}
