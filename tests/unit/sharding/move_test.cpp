// Moves that meet range deletes and full disks, on a simulated cluster.
#include <catch2/catch.hpp>
#include <map>
#include <string>

#include "simulated_cluster.hpp"

namespace kvhost::sharding::simulation {
namespace {

using Keys = std::map<std::string, std::string>;

Keys keys_in(const Data& data, const SlotSet& slots) {
  Keys keys = data.keys;
  std::erase_if(keys, [&](const auto& entry) { return !slots.contains(key_slot(entry.first)); });
  return keys;
}

// What the store does with a client's range delete on the target.
void delete_on_target(Machine& target, const std::string& start, const std::string& end) {
  if (target.own().stage != MoveStage::kImporting) return;
  Data& data = target.group.data;
  data.delete_range(start, end);
  const std::string key = std::string(shard_keys::kToCopy) + std::to_string(++data.version);
  data.records[key] = {encode_shard_record(CopyRange{0, start, end}), data.version};
}

}  // namespace

TEST_CASE("moves: range deletes that outnumber the steps cannot starve a move") {
  const bool is_on_source = GENERATE(false, true);
  const bool is_on_target = GENERATE(false, true);
  const int prefixes = GENERATE(1, 7, 500);
  Cluster cluster;
  cluster.form();
  Data& source = cluster.at("home2").group.data;
  Machine& target = cluster.at("home3");
  const SlotSet slots = cluster.at("home2").served();
  const auto put = [&](const std::string& key) {
    if (slots.contains(key_slot(key)))
      source.write({true, false, key, std::to_string(source.version)});
  };
  for (int i = 0; i < 900; ++i)
    put("key" + std::to_string(1000 + i % 500) + "/" + std::to_string(i));
  cluster.at("home2").group.rows_per_page = 20;

  int steps = 0;
  Keys expected;
  cluster.on_message = [&](const std::string&, std::string_view op) {
    if (op == "activate") expected = keys_in(source, slots);
    if (op != "copy") return;
    REQUIRE(++steps < 100);
    for (int i = 0; i < 5 && cluster.at("home2").own().stage == MoveStage::kCopying; ++i) {
      const std::string prefix = "key" + std::to_string(1000 + (steps * 5 + i) * 3 % prefixes);
      put(prefix + "/before" + std::to_string(steps));
      if (is_on_source) source.delete_range(prefix + "/", prefix + "0");
      if (is_on_target) delete_on_target(target, prefix + "/", prefix + "0");
      put(prefix + "/after" + std::to_string(steps));
    }
  };
  Keys imported;
  target.group.on_commit = [&] {
    if (imported.empty() && !(target.own().slots & slots).empty()) {
      imported = keys_in(target.group.data, slots);
    }
  };
  REQUIRE(cluster.move("home1", slots, 3));
  REQUIRE(cluster.run_until_whole(5));
  REQUIRE(expected.size() > 100);
  REQUIRE(imported == expected);
}

TEST_CASE("moves: a command has no effect if a group does not answer its first question") {
  Cluster cluster;
  cluster.form();
  bool is_stalled = false;
  Settings settings = cluster.settings_for(1);
  settings.wire = [&, wire = settings.wire](const std::string& to, std::string_view op,
                                            std::string_view body) -> Result<std::string> {
    if (is_stalled && to == "home3") return Status(StatusCode::OUTCOME_UNKNOWN, "timed out");
    return wire(to, op, body);
  };
  Machine& first = cluster.start("home1", settings, cluster.stop("home1"));
  REQUIRE(cluster.run_until_whole());

  is_stalled = true;
  for (const Status& failure : {cluster.move("home1", Cluster::part_of(2), 3),
                                first.coordinator.execute({"rebalance", "shard3", {}, {}}).status(),
                                first.coordinator.execute({"add", {}, {}, "home3"}).status(),
                                cluster.replace("home1", {"shard3", "home3"}).status()}) {
    CHECK(failure.code() == StatusCode::CONNECTION_FAILED);
    CHECK_THAT(failure.message(), Catch::Contains("home3 did not answer"));
  }
  REQUIRE(first.map().moves.empty());

  is_stalled = false;
  REQUIRE(cluster.move("home1", Cluster::part_of(2), 3));
}

TEST_CASE("moves: a target that is too slow for the handover is reported with the remedy") {
  const StatusCode code = GENERATE(StatusCode::OUTCOME_UNKNOWN, StatusCode::DEADLINE_EXCEEDED,
                                   StatusCode::OVERLOADED, StatusCode::NO_SPACE);
  Cluster cluster;
  cluster.form();
  bool is_failing = true;
  Settings settings = cluster.settings_for(2);
  settings.wire = [&, wire = settings.wire](const std::string& to, std::string_view op,
                                            std::string_view body) -> Result<std::string> {
    if (is_failing && cluster.at("home2").own().stage == MoveStage::kFrozen) {
      return Status(code, "the cause");
    }
    return wire(to, op, body);
  };
  const Machine& source = cluster.start("home2", settings, cluster.stop("home2"));
  REQUIRE(cluster.run_until_whole());
  REQUIRE(cluster.move("home1", Cluster::part_of(2), 3));
  cluster.run(5);
  const std::string problem = source.move_problem.message();
  CHECK_THAT(problem, Catch::Contains("the cause"));
  CHECK((problem.find("reduce the write load") == std::string::npos) ==
        (code == StatusCode::NO_SPACE));
  CHECK(source.own().stage == MoveStage::kCopying);

  is_failing = false;
  REQUIRE(cluster.run_until_whole());
  CHECK((source.served() & Cluster::part_of(2)).empty());
  CHECK(cluster.lost_keys().empty());
}

TEST_CASE("moves: a move needs space on its target, and pauses before the disk is full") {
  Cluster cluster;
  cluster.form();
  DiskSpace& space = cluster.at("home3").group.space;
  space = {uint64_t{228} << 20, uint64_t{1} << 30};
  cluster.at("home2").group.data.status.table_bytes = uint64_t{500} << 20;
  REQUIRE(cluster.move("home1", Cluster::part_of(2), 3).code() == StatusCode::NO_SPACE);

  space.free_bytes = uint64_t{328} << 20;
  REQUIRE(cluster.move("home1", Cluster::part_of(2), 3));
  space.free_bytes = uint64_t{188} << 20;
  cluster.run(5);
  REQUIRE(cluster.at("home2").move_problem.code() == StatusCode::NO_SPACE);
  REQUIRE(keys_in(cluster.at("home3").group.data, Cluster::part_of(2)).empty());

  const bool is_cancelled = GENERATE(false, true);
  if (is_cancelled) {
    REQUIRE(cluster.at("home1").coordinator.execute({"cancel", {}, {}, {}}));
  } else {
    space.free_bytes = uint64_t{328} << 20;
  }
  REQUIRE(cluster.run_until_whole());
  REQUIRE((cluster.at("home3").served() & Cluster::part_of(2)).empty() == is_cancelled);
  REQUIRE(cluster.lost_keys().empty());
}

}  // namespace kvhost::sharding::simulation
