// Addresses and misspelled names in a configuration.
#include <catch2/catch.hpp>

#include "config/address.hpp"
#include "config/did_you_mean.hpp"

namespace kvhost::host {
namespace {

TEST_CASE("addresses have a host and a port") {
  CHECK(parse_address("127.0.0.1:8080").value().to_string() == "127.0.0.1:8080");
  CHECK(parse_address("node2:10002").value().host == "node2");
  CHECK(parse_address("[::1]:0").value().to_string() == "[::1]:0");
  CHECK(parse_address("[::1]:0").value().host == "::1");
  CHECK_FALSE(parse_address(":8080").value().is_loopback());
  CHECK(parse_address(":8080").value().to_string() == "0.0.0.0:8080");
  for (const char* text : {"127.0.0.1", "127.0.0.1:", "127.0.0.1:65536", "127.0.0.1:8x", "::1:80",
                           "[::1]", "[::1:80", "[node]:80", "a b:80", "", ":"}) {
    INFO(text);
    CHECK_FALSE(parse_address(text).has_value());
  }
}

TEST_CASE("only an address that resembles IPv6 is answered with advice on brackets") {
  const auto why = [](const char* text) { return parse_address(text).error().message(); };
  CHECK(why("http://127.0.0.1:80") == "an address is HOST:PORT, not a URL; remove \"http://\"");
  CHECK(why("tcp://node2") == "an address is HOST:PORT, not a URL; remove \"tcp://\"");
  CHECK(why("node2:80x") == "\"80x\" is not a port number from 0 to 65535");
  CHECK(why("[::1]:80:90") == "\"80:90\" is not a port number from 0 to 65535");
  CHECK(why("8080") == "the host is missing");
  CHECK(why("127.0.0.1:80:90") == "it has more than one \":\"");
  CHECK(why("::1:80") == "an IPv6 address must be in brackets: \"[::1]:PORT\"");
  CHECK(why("1:2:3:4:5:6:7:8:80") ==
        "an IPv6 address must be in brackets: \"[1:2:3:4:5:6:7:8]:PORT\"");
}

TEST_CASE("a slip is a near name, another word is not") {
  const std::vector<std::string> known{"memory", "memtable_size", "wal_sync", "wal_sync_interval"};
  CHECK(nearest_name("memroy", known) == "memory");
  CHECK(nearest_name("memtable-size", known) == "memtable_size");
  CHECK(nearest_name("wal_sinc", known) == "wal_sync");
  CHECK(nearest_name("wal_sync_int", known) == "wal_sync_interval");
  CHECK(nearest_name("colour", known).empty());
  CHECK(nearest_name("", known).empty());
  CHECK(nearest_name(std::string(10'000, 'm'), known).empty());
}

}  // namespace
}  // namespace kvhost::host
