// Sizes in messages.
#include "kvhost/size_text.hpp"

#include <catch2/catch.hpp>

namespace kvhost {
namespace {

TEST_CASE("a limit is printed exactly") {
  CHECK(exact_size_text(0) == "0 bytes");
  CHECK(exact_size_text(1) == "1 byte");
  CHECK(exact_size_text(1024) == "1 KiB");
  CHECK(exact_size_text(uint64_t{64} << 20) == "64 MiB");
  CHECK(exact_size_text((uint64_t{64} << 20) + 1) == "67108865 bytes");
  CHECK(exact_size_text(uint64_t{1536} << 10) == "1536 KiB");
  CHECK(exact_size_text(uint64_t{1} << 60) == "1024 PiB");
}

TEST_CASE("an amount is rounded to one decimal") {
  CHECK(rounded_size_text(1023) == "1023 B");
  CHECK(rounded_size_text(1536) == "1.5 KiB");
  CHECK(rounded_size_text(uint64_t{3} << 30) == "3.0 GiB");
  CHECK(rounded_size_text(UINT64_MAX) == "16384.0 PiB");
}

}  // namespace
}  // namespace kvhost
