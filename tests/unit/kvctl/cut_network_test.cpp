// A node under validation binds its port late and after each restart, so nothing else may get it.
#include "cut_network.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <catch2/catch.hpp>
#include <fstream>
#include <set>

#include "kvhost/address.hpp"
#include "support/skip.hpp"

namespace {

using kvhost::conformance::CutNetwork;

uint16_t node_port(const CutNetwork& network, std::size_t node) {
  REQUIRE(network.is_made());
  const auto address = kvhost::Address::parse(network.inner_address(node));
  REQUIRE(address);
  return address->port;
}

}  // namespace

TEST_CASE("test network: the kernel does not assign a node's port to another socket") {
  int first = 0;
  int last = 0;
  std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> first >> last;
  if (last == 0 || (first < 2048 && last > 65000)) {
    return kvhost::testing::skip("[kernel] no range of ports is known not to be ephemeral");
  }
  const CutNetwork network(3);
  for (std::size_t node = 0; node < 3; ++node) {
    const uint16_t port = node_port(network, node);
    CAPTURE(port, first, last);
    CHECK((port < first || port > last));
  }
}

TEST_CASE("test network: concurrent validations get different ports") {
  const CutNetwork one(3);
  const CutNetwork other(3);
  std::set<uint16_t> ports;
  for (std::size_t node = 0; node < 3; ++node) {
    ports.insert({node_port(one, node), node_port(other, node)});
  }
  CHECK(ports.size() == 6);
}

TEST_CASE("test network: a strategy needs no SO_REUSEADDR, and a port in use is skipped") {
  using boost::asio::ip::tcp;
  boost::asio::io_context context;
  const auto listen_as_node = [&] {
    const CutNetwork network(1);
    return tcp::acceptor(context, {boost::asio::ip::address_v4::loopback(), node_port(network, 0)},
                         /*reuse_addr=*/false);
  };
  const tcp::acceptor first = listen_as_node();
  const tcp::acceptor second = listen_as_node();
  CHECK(first.local_endpoint() != second.local_endpoint());
}
