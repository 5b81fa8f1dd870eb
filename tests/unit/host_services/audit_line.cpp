// The lines of the audit file.
#include <catch2/catch.hpp>

#include "kvhost/read_file.hpp"
#include "kvhost/security/audit_log.hpp"
#include "support/places.hpp"

TEST_CASE("audit: lines have the format of version 1") {
  using kvhost::host::audit_line;
  const std::string lines =
      audit_line({"login", true, "alice", "resp", "10.0.0.7:40312", "static", ""},
                 1'700'000'000'007) +
      audit_line({"denial", false, "alice", "http", "[::1]:5", "read", "\"a\"\n"},
                 1'700'000'000'120) +
      audit_line({.event = "reload"}, 1'700'000'001'000);
  const std::string fixture = kvhost::testing::source_dir() + "/tests/data/audit/v1.jsonl";
  CHECK(lines == kvhost::read_file(fixture, 4096).value());
}
