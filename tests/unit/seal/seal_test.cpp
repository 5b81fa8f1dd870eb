// The seal over a real engine. The byte strings are the fixtures of its formats.
#include "replica/seal.hpp"

#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include "replica/skip_entry.hpp"
#include "support/temporary_directory.hpp"

namespace kvhost::host {
namespace {

using namespace std::string_literals;

struct SealedState {
  SealedState() {
    engine::Options options;
    options.wal_sync = engine::WalSync::kOff;
    auto opened = engine::Engine::open(directory.path(), options, {});
    REQUIRE(opened.has_value());
    engine = std::move(*opened);
    write.put(0, "k", "v");
    const std::string entry = seal_entry(SealStep::kSeal, 7, 0);
    const std::vector<engine::OrderedBatch> group = {
        {10, write.bytes()}, {20, entry}, {30, write.bytes()}};
    const auto results = Seal(*engine).apply({"old", 1, 1, 1}, group);
    REQUIRE(results.has_value());
    CHECK(results->at(0).outcome.is_ok());
    CHECK(results->at(1).version == 2);
    CHECK(results->at(2).outcome.code() == StatusCode::DRAINING);
  }
  // Each entry meets a new Seal, as after a restart.
  StatusCode apply(std::string_view bytes) {
    const engine::OrderedBatch batch{40, bytes};
    Seal seal(*engine);
    const auto results = apply_with_skips(
        seal, *engine, {"old", 1, 1, engine->applied_position().index + 1}, {&batch, 1});
    REQUIRE(results.has_value());
    log_time_ms = results->front().now_ms;
    return results->front().outcome.code();
  }
  std::string record(std::string_view key) const {
    return std::string(engine->get({}, kSealSpace, key)->value.view());
  }

  engine::testing::TemporaryDirectory directory;
  std::unique_ptr<engine::Engine> engine;
  engine::WriteBatch write;
  uint64_t log_time_ms = 0;
};

}  // namespace

TEST_CASE("seal: the first decision wins, and the log time stands still until then") {
  SealedState state;
  const bool commits = GENERATE(true, false);
  const SealStep first = commits ? SealStep::kCommit : SealStep::kAbort;
  CHECK(state.apply(seal_entry(SealStep::kSeal, 8, 0)) == StatusCode::CONFLICT);
  CHECK(state.apply(seal_entry(first, 8, 2)) == StatusCode::CONFLICT);
  CHECK(state.apply(seal_entry(first, 7, 1)) == StatusCode::CONFLICT);
  CHECK(state.apply("\6\2") == StatusCode::PROTOCOL_ERROR);
  CHECK(state.apply(seal_entry(first, 7, 2)) == StatusCode::OK);
  CHECK(state.log_time_ms == 20);
  for (const uint64_t version : {2, 3}) {
    CHECK(state.apply(seal_entry(SealStep::kCommit, 7, version)) == StatusCode::CONFLICT);
    CHECK(state.apply(seal_entry(SealStep::kAbort, 7, version)) == StatusCode::CONFLICT);
  }
  CHECK(state.apply(state.write.bytes()) == (commits ? StatusCode::DRAINING : StatusCode::OK));
  CHECK(state.log_time_ms == (commits ? 20 : 40));
}

TEST_CASE("seal: a member that missed the commit ends with the same records of format 1") {
  SealedState state;
  const std::string commit = "\6\2\7\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0"s;
  CHECK(seal_entry(SealStep::kCommit, 7, 2) == commit);
  CHECK(state.record("seal") == "\1\7\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"s);
  if (GENERATE(true, false)) CHECK(state.apply(commit) == StatusCode::OK);
  for (const auto& batch : Seal(*state.engine).state().completion(7)) {
    const engine::OrderedBatch ordered{0, batch.bytes()};
    REQUIRE(state.engine->apply({}, {&ordered, 1}).has_value());
  }
  CHECK(state.engine->last_sequence() == 5);
  CHECK(state.record("completed") == "\1\7\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0"s);
  CHECK(state.record("seal").empty());
  CHECK(state.apply(seal_entry(SealStep::kBegin, 7, 0)) == StatusCode::OK);
  CHECK(state.engine->last_sequence() == 5);
}

TEST_CASE("seal: the new log stops on a state that lacks the common base") {
  SealedState state;
  const std::string begin = seal_entry(SealStep::kBegin, 7, 0);
  CHECK(state.apply(begin) == StatusCode::CONFLICT);
  REQUIRE(state.apply(seal_entry(SealStep::kAbort, 7, 2)) == StatusCode::OK);
  const engine::OrderedBatch batch{40, begin};
  CHECK(Seal(*state.engine).apply({"old", 1, 1, 6}, {&batch, 1}).status().code() ==
        StatusCode::CORRUPTION);
  CHECK(state.engine->applied_position().index == 5);
}

TEST_CASE("seal: a skip waits for its end, can be repeated, and travels in a checkpoint") {
  SealedState state;
  const std::string skip = "\6\5\0\0\1\0\0\0\0\0"s;
  CHECK(skip_entry(65'536) == skip);
  CHECK(state.apply(skip) == StatusCode::DRAINING);
  REQUIRE(state.apply(seal_entry(SealStep::kAbort, 7, 2)) == StatusCode::OK);
  CHECK(state.apply(skip_entry(UINT64_MAX)) == StatusCode::PROTOCOL_ERROR);
  CHECK(state.engine->last_sequence() == 3);
  const engine::DatabaseIdentity identity = state.engine->identity();
  for (const auto& entry : {skip, skip, skip_entry(9)}) CHECK(state.apply(entry) == StatusCode::OK);
  const engine::testing::TemporaryDirectory elsewhere;
  REQUIRE(state.engine->checkpoint(elsewhere.path() + "/copy").is_ok());
  const auto copy = engine::Engine::open(elsewhere.path() + "/copy", {}, {});
  REQUIRE(copy.has_value());
  CHECK((*copy)->last_sequence() == 65'536);
  CHECK((*copy)->identity() == identity);
}

TEST_CASE("seal: a checkpoint carries it, and a restore ends it") {
  SealedState state;
  const engine::testing::TemporaryDirectory elsewhere;
  REQUIRE(state.engine->checkpoint(elsewhere.path() + "/copy").is_ok());
  engine::Options options;
  options.wal_sync = engine::WalSync::kOff;
  const auto copy = engine::Engine::open(elsewhere.path() + "/copy", options, {});
  REQUIRE(copy.has_value());
  CHECK(Seal(**copy).state().change == 7);
  REQUIRE((*copy)->advance_sequence().is_ok());
  CHECK(Seal(**copy).refusal().is_ok());
}

}  // namespace kvhost::host
