// How bytes and tables look.
#include "text.hpp"

#include <catch2/catch.hpp>

#include "kvhost/size_text.hpp"

using namespace kvhost::kvctl;

TEST_CASE("text: unprintable bytes are escaped on one line") {
  CHECK(printable("a\nb\\c\xff\xc3\xa9") == "a\\x0ab\\\\c\\xff\xc3\xa9");
  CHECK(one_line("key \\x00\n") == "key \\x00\\x0a");
}

TEST_CASE("text: durations") {
  CHECK(human_duration(250) == "250ms");
  CHECK(human_duration(60'000) == "60s");
  CHECK(human_duration(1500) == "1.500s");
}

TEST_CASE("text: only a count of one is singular") {
  CHECK(kvhost::count_text(0, "table") == "0 tables");
  CHECK(kvhost::count_text(1, "entry", "entries") == "1 entry");
  CHECK(kvhost::count_text(2, "entry", "entries") == "2 entries");
}

TEST_CASE("text: a fractional TTL is a plain decimal in JSON") {
  CHECK(plain_json({{"key", "1E3"}, {"ttl", 3598.648}}) == R"({"key":"1E3","ttl":3598.648})");
  CHECK(plain_json({{"ttl", 0.001}}) == R"({"ttl":0.001})");
  CHECK(plain_json({}) == "{}");
}
