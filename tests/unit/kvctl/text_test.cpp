// How bytes and tables look.
#include "text.hpp"

#include <catch2/catch.hpp>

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
