// What comes back from a check in a process of its own.
#include "plugin/isolated_check.hpp"

#include <catch2/catch.hpp>

using namespace kvhost;

TEST_CASE("kvctl plugin validate: findings may quote any bytes") {
  const conformance::Check check{"page", "is a page", "", std::chrono::seconds(20),
                                 [](const conformance::Subject&, conformance::Report& report) {
                                   report.fail("cut in the middle of \xc3");
                                   report.fail("whole: \xc3\xa9 and \\");
                                   report.note("\xff");
                                 }};
  const auto result = kvctl::run_isolated(check, {});
  REQUIRE(result.failures.size() == 2);
  CHECK(result.failures[0] == "cut in the middle of \\xc3");
  CHECK(result.failures[1] == "whole: \xc3\xa9 and \\");
  CHECK(result.note == "\\xff");
}
