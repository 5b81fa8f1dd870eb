// Listening as options write it: what every plugin with a port of its own relies on.
#include <fcntl.h>

#include <catch2/catch.hpp>
#include <kvhost/listen.hpp>
#include <kvhost/testing.hpp>

#include "support/skip.hpp"

namespace {

using kvhost::Address;
using kvhost::ListeningSocket;
using kvhost::ScopedFd;
using kvhost::StatusCode;
using kvhost::testing::TestClient;

kvhost::Status refusal(const std::string& address) {
  const auto made = kvhost::listen_on(address);
  return made ? kvhost::Status::ok() : made.error();
}

bool says(const kvhost::Status& status, const std::string& words) {
  INFO(status.to_string());
  CHECK(status.message().find(words) != std::string::npos);
  return status.message().find(words) != std::string::npos;
}

bool is_open(int fd) { return ::fcntl(fd, F_GETFD) >= 0; }

TEST_CASE("listen: port 0 picks a free one, and the address tells it") {
  const auto made = kvhost::listen_on("127.0.0.1:0");
  REQUIRE(made);
  CHECK(made->address.starts_with("127.0.0.1:"));
  CHECK_FALSE(made->address.ends_with(":0"));
  CHECK_FALSE(made->is_v6);
  CHECK(kvhost::local_address(made->fd.get()) == made->address);
  auto client = TestClient::connect(made->address);
  REQUIRE(client);
  const ScopedFd accepted(::accept(made->fd.get(), nullptr, nullptr));
  REQUIRE(accepted.is_open());
  CHECK(kvhost::local_address(accepted.get()) == made->address);
  CHECK(kvhost::peer_address(accepted.get()).starts_with("127.0.0.1:"));
}

TEST_CASE("listen: the socket never blocks and is not inherited") {
  const auto made = kvhost::listen_on("127.0.0.1:0");
  REQUIRE(made);
  CHECK((::fcntl(made->fd.get(), F_GETFL) & O_NONBLOCK) != 0);
  CHECK((::fcntl(made->fd.get(), F_GETFD) & FD_CLOEXEC) != 0);
  CHECK(::accept(made->fd.get(), nullptr, nullptr) < 0);
  CHECK(errno == EAGAIN);
}

TEST_CASE("listen: without a host it is every IPv4 address, as the host writes it") {
  const auto made = kvhost::listen_on(":0");
  REQUIRE(made);
  CHECK(made->address.starts_with("0.0.0.0:"));
}

TEST_CASE("listen: [::] takes clients of IPv4, too") {
  const auto made = kvhost::listen_on("[::]:0");
  if (!made) {
    INFO(made.error().message());
    REQUIRE(access("/proc/net/if_inet6", F_OK) != 0);
    return kvhost::testing::skip(kvhost::testing::kernel_lacks("IPv6"));
  }
  CHECK(made->is_v6);
  CHECK(made->address.starts_with("[::]:"));
  CHECK(TestClient::connect("127.0.0.1:" + std::to_string(Address::parse(made->address)->port)));
}

TEST_CASE("listen: a taken port is ADDRESS_IN_USE and is named") {
  auto first = kvhost::listen_on("127.0.0.1:0");
  REQUIRE(first);
  const std::string address = first->address;
  CHECK(refusal(address).code() == StatusCode::ADDRESS_IN_USE);
  CHECK(says(refusal(address), "cannot listen on " + address + ": "));
  first->fd.reset();
  CHECK(refusal(address).is_ok());
}

TEST_CASE("listen: what is wrong with an address is said with the remedy") {
  for (const char* text : {"", "7070", "127.0.0.1", "127.0.0.1:", "127.0.0.1:http", ":-1", ":65536",
                           "[::1]", "127.0.0.1:80 ", "http://127.0.0.1:80"}) {
    INFO(text);
    CHECK(refusal(text).code() == StatusCode::INVALID_ARGUMENT);
    CHECK(says(refusal(text), "\"" + std::string(text) + "\": expected HOST:PORT"));
  }
  // Longer than a name's part may be, so that nobody is asked.
  const std::string unknown = std::string(64, 'x') + ":0";
  CHECK(refusal(unknown).code() == StatusCode::INVALID_ARGUMENT);
  CHECK(says(refusal(unknown), "cannot resolve the host name"));
  // TEST-NET-1 is nobody's.
  CHECK(refusal("192.0.2.1:0").code() == StatusCode::IO_ERROR);
  CHECK(says(refusal("192.0.2.1:0"), "choose an address of this machine"));
}

TEST_CASE("listen: a descriptor is closed once, by its last owner") {
  auto made = kvhost::listen_on("127.0.0.1:0");
  REQUIRE(made);
  const int fd = made->fd.get();
  {
    ScopedFd owner = std::move(made->fd);
    CHECK_FALSE(made->fd.is_open());
    CHECK(is_open(fd));
    owner = ScopedFd(std::move(owner));
    CHECK(is_open(fd));
  }
  CHECK_FALSE(is_open(fd));
  ScopedFd given(::dup(0));
  const int released = given.release();
  given.reset();
  CHECK(is_open(released));
  ::close(released);
}

}  // namespace
