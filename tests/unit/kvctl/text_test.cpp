// How bytes and tables look.
#include "text.hpp"

#include <catch2/catch.hpp>

#include "latencies.hpp"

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

TEST_CASE("latencies: quantiles are right within their buckets") {
  Latencies latencies;
  for (int i = 1; i <= 1000; ++i) latencies.add(i * 1e-6);
  CHECK(latencies.quantile_us(0.5) >= 500);
  CHECK(latencies.quantile_us(0.5) <= 540);
  CHECK(latencies.quantile_us(0.99) >= 985);
  CHECK(latencies.quantile_us(0.99) <= 1060);
}
