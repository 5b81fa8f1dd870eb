// The details of an error: in a Status, across the C boundary, and from released plugins.
#include <catch2/catch.hpp>
#include <cstring>
#include <string>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/shard_map.hpp"

using namespace kvhost;

namespace {

Status across_the_boundary(const Status& status, uint32_t reader_size = sizeof(kvh_error)) {
  kvh_error error = detail::make_error();
  error.size = reader_size;
  return detail::read_status(detail::write_status(&error, status), &error);
}

constexpr uint32_t kReleasedErrorSize = 1024;

}  // namespace

TEST_CASE("details: they survive a context, a new message and the boundary") {
  const Status first = Status(StatusCode::IO_ERROR, "no").with("path", "a").with("x.y", "");
  const Status last =
      across_the_boundary(first.with("path", "b").with_context("while").with_message("other"));
  CHECK(first.detail("path") == "a");
  CHECK(last.message() == "other");
  CHECK(last.detail("path") == "b");
  CHECK(last.detail("x.y") == "");
  CHECK_FALSE(last.detail("x"));
  CHECK(last.details().size() == 2);
  CHECK(Status().with("path", "a").details().empty());
}

TEST_CASE("details: a released plugin's error is not overrun") {
  kvh_error error;
  std::memset(&error, 0x55, sizeof(error));
  error.size = kReleasedErrorSize;
  detail::write_status(&error, Status(StatusCode::IO_ERROR, "no").with("path", "a"));
  const std::string tail(reinterpret_cast<const char*>(&error) + kReleasedErrorSize,
                         sizeof(error) - kReleasedErrorSize);
  CHECK(tail == std::string(tail.size(), 0x55));
  CHECK(detail::read_status(KVH_IO_ERROR, &error).details().empty());
}

TEST_CASE("details: a reused error loses the details of its earlier failure") {
  kvh_error error = detail::make_error();
  detail::write_status(&error, Status(StatusCode::IO_ERROR, "no").with("path", "a"));
  CHECK(std::string(kvh_error_detail(&error, "path", "absent")) == "a");
  detail::write_error(&error, KVH_INTERNAL, "other");
  CHECK(std::string(kvh_error_detail(&error, "path", "absent")) == "absent");
}

TEST_CASE("details: one that does not fit is left out whole") {
  const Status read = across_the_boundary(
      Status(StatusCode::IO_ERROR, "no").with("path", std::string(3000, 'p')).with_reason("small"));
  CHECK_FALSE(read.detail("path"));
  CHECK(read.reason() == "small");
}

TEST_CASE("details: malformed bytes from a plugin are ignored") {
  kvh_error error = detail::make_error();
  const std::string bytes("a\0b\0name\0unterminated", 21);
  error.details_size = static_cast<uint32_t>(bytes.copy(error.details, bytes.size()));
  CHECK(detail::read_status(KVH_IO_ERROR, &error).details().size() == 1);
  error.details_size = UINT32_MAX;
  CHECK(detail::read_status(KVH_IO_ERROR, &error).details().empty());
  CHECK(kvh_error_add_detail(nullptr, "a", "b") == 0);
}

TEST_CASE("details: a redirect is read from its fields and keeps its released sentence") {
  const Status sent =
      ShardRedirect::to(3999, "shard2", {"n", {{"http", "[::1]:80"}, {"tcp", "10.0.0.4:9090"}}});
  CHECK(sent.message() == "slot 3999 belongs to shard2 at http=[::1]:80 tcp=10.0.0.4:9090");
  const Status received = GENERATE_COPY(
      across_the_boundary(sent.with_message("slot 1 belongs to other at tcp=wrong:1")),
      across_the_boundary(sent, kReleasedErrorSize), Status(sent.code(), sent.message()));
  const auto redirect = ShardRedirect::of(received, "tcp");
  REQUIRE(redirect);
  CHECK(redirect->slot == 3999);
  CHECK(redirect->address == "10.0.0.4:9090");
  CHECK_FALSE(ShardRedirect::of(received, "resp"));
}

TEST_CASE("details: the sentences of released plugins become details") {
  const auto read = [](StatusCode code, std::string_view text) {
    return across_the_boundary({code, std::string(text)}, kReleasedErrorSize);
  };
  CHECK(read(StatusCode::NOT_LEADER, "the leader is n1 at http://10.0.0.1:8080; go there")
            .detail(KVH_DETAIL_LEADER) == "http://10.0.0.1:8080");
  CHECK(read(StatusCode::NOT_LEADER, "no leader is known").details().empty());
  CHECK(read(StatusCode::WRONG_SHARD, "slot 5").details().empty());
  CHECK(read(StatusCode::UNAUTHENTICATED, kWrongCredentials).reason() ==
        KVH_REASON_WRONG_CREDENTIALS);
  CHECK(read(StatusCode::INVALID_ARGUMENT, kWrongCredentials).details().empty());
}
