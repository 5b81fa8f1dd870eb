// A stopped member whose new configuration never starts can return to its cluster.
#include "kvhost/datadir/old_strategy.hpp"

#include "kvhost/engine/state_directory.hpp"
#include "unit/datadir/model_node.hpp"

namespace kvhost::host::testing {
namespace {

struct StoppedMember {
  StoppedMember() {
    node.start("old");
    REQUIRE(node.put("k") == StatusCode::OK);
    REQUIRE(replace_file(node.disk, "data/old", "log", "votes").is_ok());
    node.stop();
  }
  void fail_to_start(const std::string& name) {
    REQUIRE(node.open(name).to_string() == "ok");
    node.stop();
  }
  void check_has_returned() {
    node.start("old");
    CHECK(read_small_file(node.disk, "data/old/log").value_or(std::string()) == "votes");
    CHECK(node.state->applied_index() == 1);
    // A later time would let keys expire here that the log still changes.
    CHECK(node.engine->now_ms() < 1'000'000);
    CHECK((node.has_key("k") && node.engine->last_sequence() == 1));
    CHECK_FALSE(node.has_file(kOldStrategyFolder));
  }

  ModelCluster cluster;
  ModelNode node{"a", cluster};
};

}  // namespace

TEST_CASE_METHOD(StoppedMember, "old strategy: it survives any number of failed starts") {
  fail_to_start(GENERATE("none", "new"));
  fail_to_start(GENERATE("none", "new", "third"));
  check_has_returned();
}

TEST_CASE_METHOD(StoppedMember, "old strategy: a start or a write ends the way back") {
  REQUIRE(node.open("none").is_ok());
  const bool writes = GENERATE(true, false);
  if (writes) {
    REQUIRE(node.put("later") == StatusCode::OK);
  } else {
    node.data->started(std::nullopt);
  }
  node.stop();
  if (writes) {
    CHECK(node.open("old").code() == StatusCode::CONFIG_ERROR);
    CHECK(node.has_file("strategy.old/old/log"));
    REQUIRE(remove_paths(node.disk, {"data/strategy.old"}).is_ok());
  }
  node.start("old");
  CHECK((node.has_key("k") && node.has_key("later") == writes));
  CHECK((node.state->applied_index() == 0 && !node.has_file("old/log")));
}

TEST_CASE("old strategy: a power cut at any call leaves the way back open") {
  const std::string name = GENERATE("none", "new");
  const bool cuts_return = GENERATE(false, true);
  bool was_cut = true;
  for (uint64_t call = 1; was_cut; ++call) {
    StoppedMember member;
    if (cuts_return) member.fail_to_start(name);
    member.node.disk.set_crash_after(call, call);
    was_cut = !member.node.open(cuts_return ? "old" : name);
    member.node.lose_power();
    INFO(name << ", call " << call << (cuts_return ? " of the return" : ""));
    const auto record = read_strategy_record(member.node.disk, "data").value();
    // A strategy that was left open has to be stopped cleanly first, as the error says.
    if (record && record->strategy == "new" && !record->is_clean) member.fail_to_start("new");
    member.check_has_returned();
  }
}

TEST_CASE_METHOD(StoppedMember, "old strategy: the records of format 1 are understood") {
  fail_to_start("none");
  CHECK(read_small_file(node.disk, "data/strategy.old/RECORD").value() ==
        R"({"format":1,"strategy":"old","version":1,"state":"/state-000002","replaces":""})"
        "\n");
  REQUIRE(replace_file(node.disk, "data", kChangedFile,
                       R"({"format":1,"id":7,"finished_ms":1800000000000})")
              .is_ok());
  CHECK(change_finished_ms(node.disk, "data", 7) == 1'800'000'000'000);
  CHECK_FALSE(change_finished_ms(node.disk, "data", 8).has_value());
}

}  // namespace kvhost::host::testing
