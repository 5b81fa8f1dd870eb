#include "kvhost/moment_text.hpp"

#include <catch2/catch.hpp>

namespace kvhost {

TEST_CASE("a moment is a version or a time with a zone") {
  CHECK(parse_moment("0").value() == Moment::of_version(0));
  CHECK(parse_moment("18446744073709551615").value() == Moment::of_version(UINT64_MAX));
  CHECK(parse_moment("1970-01-01T00:00:00Z").value() == Moment::of_time(0));
  CHECK(parse_moment("2024-02-29T00:00:00Z").value() == Moment::of_time(1'709'164'800'000));
  for (const char* text :
       {"2026-03-01T12:00:05.250Z", "2026-03-01t12:00:05.25z",
        "2026-03-01 13:00:05.250999999+01:00", "2026-02-28T23:30:05.25-12:30",
        "2026-03-01T13:00:05,25+0100", "2026-03-01 13:00:05.25+01", "2026-03-01 12:00:05.25 UTC",
        "2026-03-01 17:30:05.25 +0530 IST", "20260301T120005.250Z", "20260301T110005.25-01"}) {
    CAPTURE(text);
    CHECK(parse_moment(text).value() == Moment::of_time(1'772'366'405'250));
  }
}

TEST_CASE("a malformed moment is refused") {
  for (const char* text : {"",
                           "-1",
                           "+1",
                           "1 ",
                           "10m",
                           "18446744073709551616",
                           "2026-03-01",
                           "2026-03-01T12:00Z",
                           "2026-03-01T12:00:05",
                           "2026-03-01T12:00:05.250",
                           "2026-03-01T12:00:05.Z",
                           "2026-02-29T12:00:05Z",
                           "2026-13-01T12:00:05Z",
                           "2026-03-01T24:00:00Z",
                           "2026-03-01T12:00:05+010",
                           "2026-03-01T12:00:05+0160",
                           "2026-03-01T12:00:05+",
                           "2026-03-01 12:00:05 IST",
                           "2026-03-01 12:00:05 UTC+1",
                           "2026-03-01 02:00:05+01 PM",
                           "2026-03-01T12:00:05 0100",
                           "20260301T120005",
                           "2026-03-01T12:00:05+24:00",
                           "2026-03-01T12:00:05Zx",
                           "1969-12-31T23:59:59Z",
                           "1970-01-01T00:00:00+00:01"}) {
    CAPTURE(text);
    CHECK(parse_moment(text).status().code() == StatusCode::INVALID_ARGUMENT);
  }
}

}  // namespace kvhost
