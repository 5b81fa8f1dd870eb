// docs/reference/errors.md is made from the status table.
#include <catch2/catch.hpp>
#include <sstream>
#include <string>

#include "error_details_section.hpp"
#include "kvhost/status.hpp"
#include "support/golden_file.hpp"

namespace {

std::string errors_page() {
  std::ostringstream page;
  page
      << "# Errors\n\n"
         "Generated from `sdk/include/kvhost/abi/status.h`; do not edit.\n\n"
         "Every protocol uses the same codes. A *retryable* request can be sent again unchanged.\n"
         "Only a 4xx, 503 or 507 response guarantees that a write had no effect. A write with an\n"
         "unknown outcome can be retried safely if it has a request id.\n\n"
         "The last column is general advice. It accompanies an error only if it fits every cause\n"
         "of the code. Otherwise the `remedy` field is empty, and any advice is in the message.\n\n"
         "| number | code | HTTP | RESP | kvctl exit | kvhost exit | retryable | meaning | what to "
         "do |\n"
         "|---|---|---|---|---|---|---|---|---|\n";
  for (const auto& row : kvhost::kStatusTable) {
    page << "| " << static_cast<int>(row.code) << " | `" << row.name << "` | " << row.http_status
         << " | `" << row.resp_prefix << "` | " << row.kvctl_exit << " | " << row.kvhost_exit
         << " | " << (row.retryable ? "yes" : "no") << " | " << row.meaning << " | " << row.remedy
         << " |\n";
  }
  return page.str() + kErrorDetailsSection;
}

}  // namespace

TEST_CASE("reference: docs/reference/errors.md is what the status table says") {
  const std::string actual = errors_page();
  INFO("rewrite with: KVHOST_REWRITE=1 ctest -R reference");
  CHECK(kvhost::testing::golden_text("docs/reference/errors.md", actual) == actual);
}
