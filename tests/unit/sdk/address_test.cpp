// HOST:PORT addresses.
#include "kvhost/address.hpp"

#include <catch2/catch.hpp>

namespace kvhost {
namespace {

TEST_CASE("address: parse splits the host from the port") {
  CHECK(Address::parse("node2:10002")->host == "node2");
  CHECK(Address::parse("node2:10002")->port == 10002);
  CHECK(Address::parse("[::1]:80")->host == "::1");
  CHECK(Address::parse(":80")->host.empty());
}

TEST_CASE("address: to_string is the inverse of parse") {
  for (const char* text : {"127.0.0.1:0", "node2:65535", "[::1]:80", ":80"}) {
    CHECK(Address::parse(text)->to_string() == text);
  }
}

TEST_CASE("address: only this machine is loopback") {
  for (const char* text : {"127.0.0.1:1", "127.9.9.9:1", "localhost:1", "[::1]:1"}) {
    INFO(text);
    CHECK(Address::parse(text).value().is_loopback());
  }
  for (const char* text : {":1", "0.0.0.0:1", "10.0.0.1:1", "[::]:1", "127.0.0.1.example.com:1",
                           "example.com:1", "127.evil.com:1"}) {
    INFO(text);
    CHECK_FALSE(Address::parse(text).value().is_loopback());
  }
}

}  // namespace
}  // namespace kvhost
