// The small codecs under everything else.
#include <catch2/catch.hpp>

#include "text/http_date.hpp"
#include "text/json_text.hpp"
#include "text/range_cursor.hpp"

using namespace kvhost::http;
using namespace std::string_literals;

TEST_CASE("JSON strings escape what they must") {
  std::string out;
  append_json_string(out, "a\"\\\n\r\t\0\x1f\xe2\x82\xac"s);
  CHECK(out == "\"a\\\"\\\\\\n\\r\\t\\u0000\\u001f\xe2\x82\xac\"");
  out.clear();
  append_seconds(out, 3'600'000);
  append_seconds(out += ' ', 1250);
  append_seconds(out += ' ', 1);
  CHECK(out == "3600 1.25 0.001");
}

TEST_CASE("dates are those of RFC 9110") {
  HttpDate date;
  CHECK(date.at(784'111'777) == "Sun, 06 Nov 1994 08:49:37 GMT");
  CHECK(date.at(784'111'777) == "Sun, 06 Nov 1994 08:49:37 GMT");
  CHECK(date.at(0) == "Thu, 01 Jan 1970 00:00:00 GMT");
  CHECK(date.at(4'107'542'399) == "Sun, 28 Feb 2100 23:59:59 GMT");
}

TEST_CASE("cursors come back as they went") {
  for (const bool reverse : {false, true}) {
    for (const auto& bound :
         {std::optional<std::string>(), std::optional("b\xff"s), std::optional(""s)}) {
      const RangeCursor cursor{reverse, "last\0key"s, bound};
      const auto back = RangeCursor::decode(cursor.encode());
      REQUIRE(back);
      CHECK(back->reverse == reverse);
      CHECK(back->last_key == cursor.last_key);
      CHECK(back->bound == bound);
    }
  }
}
