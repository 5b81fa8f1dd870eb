// Sizes and durations with units.
#include "support/units.hpp"

#include <catch2/catch.hpp>

namespace kvhost::support {
namespace {

TEST_CASE("sizes are numbers with units") {
  CHECK(parse_size("64MiB").value() == int64_t{64} << 20);
  CHECK(parse_size("1GiB").value() == int64_t{1} << 30);
  CHECK(parse_size("1.5KiB").value() == 1536);
  CHECK(parse_size("1.25GiB").value() == 1342177280);
  CHECK(parse_size("10KB").value() == 10'000);
  CHECK(parse_size("2 MB").value() == 2'000'000);
  CHECK(parse_size("0B").value() == 0);
  CHECK(parse_size("7TiB").value() == int64_t{7} << 40);
}

TEST_CASE("an invalid size is reported with its cause") {
  CHECK(parse_size("").error().message() == "it does not begin with a number");
  CHECK(parse_size("MiB").error().message() == "it does not begin with a number");
  CHECK(parse_size("-1MiB").error().message() == "it does not begin with a number");
  CHECK(parse_size("1.MiB").error().message() == "it does not begin with a number");
  CHECK(parse_size("64").error().message() ==
        "the unit is missing; valid units are TiB GiB MiB KiB TB GB MB KB B");
  CHECK(parse_size("64mo").error().message() ==
        "\"mo\" is not a valid unit; valid units are TiB GiB MiB KiB TB GB MB KB B");
  CHECK(parse_size("99999999999999999999B").error().message() == "the number is too large");
  CHECK(parse_size("9223372036854775807KiB").error().message() == "the number is too large");
  CHECK(parse_size("8388607.9999999TiB").has_value());
  CHECK(parse_size("8388608TiB").error().message() == "the number is too large");
}

TEST_CASE("durations are numbers with units") {
  CHECK(parse_duration("10ms").value() == 10'000'000);
  CHECK(parse_duration("1.5s").value() == 1'500'000'000);
  CHECK(parse_duration("250us").value() == 250'000);
  CHECK(parse_duration("5m").value() == int64_t{300} * 1'000'000'000);
  CHECK(parse_duration("2h").value() == int64_t{7200} * 1'000'000'000);
  CHECK(parse_duration("1d").value() == int64_t{86400} * 1'000'000'000);
  CHECK(parse_duration("5").error().message() ==
        "the unit is missing; valid units are d h m s ms us ns");
}

TEST_CASE("sizes and durations are written the short way") {
  for (const char* text : {"64MiB", "1GiB", "10KB", "3B", "1536B", "0B"}) {
    const auto bytes = parse_size(text).value();
    CHECK(parse_size(format_size(bytes)).value() == bytes);
  }
  CHECK(format_size(int64_t{64} << 20) == "64MiB");
  CHECK(format_size(10'000) == "10KB");
  CHECK(format_size(0) == "0B");
  CHECK(format_duration(10'000'000) == "10ms");
  CHECK(format_duration(int64_t{3600} * 1'000'000'000) == "1h");
  CHECK(format_duration(0) == "0s");
  CHECK(format_duration(1) == "1ns");
}

TEST_CASE("a duration in milliseconds has an optional unit") {
  using std::chrono::milliseconds;
  CHECK(parse_milliseconds("250ms") == milliseconds(250));
  CHECK(parse_milliseconds("60") == milliseconds(60'000));
  CHECK(parse_milliseconds("5m") == milliseconds(300'000));
  CHECK(parse_milliseconds("2h") == milliseconds(7'200'000));
  CHECK(parse_milliseconds("365000d") == milliseconds(int64_t{365'000} * 86'400'000));
  for (const char* text : {"", "s", "-1s", ".", "5w", "9223372036854775807s"}) {
    INFO(text);
    CHECK_FALSE(parse_milliseconds(text).has_value());
  }
}

TEST_CASE("sizes are read as other tools write them") {
  for (const char* text : {"64mb", "64Mb", "64M", "64m", " 64 MB ", "64000k"}) {
    INFO(text);
    CHECK(parse_size(text).value() == 64'000'000);
  }
  for (const char* text : {"512Mi", "512mib", "512MIB", "0.5Gi"}) {
    INFO(text);
    CHECK(parse_size(text).value() == int64_t{512} << 20);
  }
  for (const char* text : {"1GiB 512MiB", "1,5GB", "1i", "64MiBs"}) {
    INFO(text);
    CHECK_FALSE(parse_size(text).has_value());
  }
}

TEST_CASE("options and kvctl read durations in the same way") {
  for (const char* text :
       {"1m30s", "1m 30s", "1.5m", "90 seconds", "1min30sec", "90S", "90000ms"}) {
    INFO(text);
    CHECK(parse_duration(text).value() == 90'000'000'000);
    CHECK(parse_milliseconds(text) == std::chrono::seconds(90));
  }
  for (const char* text : {"1m30", "30s1m", "1s1s", "1M", "1,5s", "1m-30s"}) {
    INFO(text);
    CHECK_FALSE(parse_duration(text).has_value());
    CHECK_FALSE(parse_milliseconds(text).has_value());
  }
  CHECK(parse_duration("5\u00b5s").value() == 5000);
  CHECK(parse_milliseconds("5us") == std::chrono::milliseconds(1));
  CHECK_FALSE(parse_duration("106751d24h").has_value());
}

}  // namespace
}  // namespace kvhost::support
