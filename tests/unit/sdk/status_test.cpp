#include "kvhost/status.hpp"

#include <catch2/catch.hpp>
#include <set>
#include <string>

#include "kvhost/result.hpp"

using kvhost::Result;
using kvhost::Status;
using kvhost::StatusCode;

TEST_CASE("the status table: numbers are positions, names are unique, words are there") {
  std::set<std::string_view> names;
  for (std::size_t i = 0; i < kvhost::kStatusTable.size(); ++i) {
    const auto& row = kvhost::kStatusTable[i];
    INFO(row.name);
    CHECK(static_cast<std::size_t>(row.code) == i);
    CHECK(names.insert(row.name).second);
    CHECK(kvhost::status_code_from_name(row.name) == row.code);
    CHECK(row.meaning.back() == '.');
    CHECK_FALSE(row.remedy.empty());
    CHECK_FALSE(row.resp_prefix.empty());
  }
}

TEST_CASE("a status has a remedy only if the advice fits every cause of its code") {
  using kvhost::Status;
  using kvhost::StatusCode;
  CHECK(Status().remedy().empty());
  for (const Status& status :
       {Status(StatusCode::IO_ERROR, "typo.jsonl: cannot be opened: No such file or directory"),
        Status(StatusCode::NO_QUORUM, "the disk of data/raft has less than 96 MiB free"),
        Status(StatusCode::INVALID_ARGUMENT, "the batch has no operations"),
        Status(StatusCode::NOT_SUPPORTED, "watch is not supported yet"),
        Status(StatusCode::CONFIG_ERROR, "typo.toml: cannot open the configuration file"),
        Status(StatusCode::CONFLICT, "node2 is the only voter"),
        Status(StatusCode::TOO_LARGE, "the read has 100001 keys"),
        Status(StatusCode::CORRUPTION, "the replicas differ"),
        Status(StatusCode::READ_ONLY, "replication has stopped on this node"),
        Status(StatusCode::PLUGIN_ERROR, "2 checks failed")}) {
    INFO(status.to_string());
    CHECK(status.remedy().empty());
  }
  CHECK(Status(StatusCode::NO_SPACE, "backups/b1: write: No space left on device").remedy() ==
        "Free some space on the full disk.");
}

TEST_CASE("the status table: only 4xx, 503 and 507 are retryable") {
  for (const auto& row : kvhost::kStatusTable) {
    INFO(row.name);
    if (!row.retryable) continue;
    const int http = row.http_status;
    CHECK(((http >= 400 && http < 500) || http == 503 || http == 507));
  }
}

TEST_CASE("a Status: words, context, unknown numbers") {
  CHECK(Status().is_ok());
  const Status failed(StatusCode::IO_ERROR, "read of a.sst at 4096");
  CHECK_FALSE(failed.is_ok());
  CHECK(failed.to_string() == "io-error: read of a.sst at 4096");
  CHECK(failed.with_context("flush").message() == "flush: read of a.sst at 4096");
  CHECK(Status(StatusCode::DRAINING, "").message() ==
        kvhost::status_info(StatusCode::DRAINING).meaning);
  CHECK(kvhost::status_info(static_cast<StatusCode>(9999)).code == StatusCode::INTERNAL);
}

namespace {
Result<int> half(int number) {
  if (number % 2 != 0) return Status(StatusCode::INVALID_ARGUMENT, "odd");
  return number / 2;
}
Result<int> quarter(int number) {
  KVHOST_TRY_ASSIGN(const int once, half(number));
  KVHOST_TRY_ASSIGN(const int twice, half(once));
  return twice;
}
}  // namespace

TEST_CASE("a Result: value, error, and the way out of a function") {
  CHECK(quarter(12).value() == 3);
  CHECK(quarter(6).error().message() == "odd");
  CHECK(quarter(7).value_or(-1) == -1);
  CHECK(quarter(12).status().is_ok());
}
