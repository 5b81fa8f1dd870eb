// One scenario for each rule of admission, on a simulated cluster.
#include <catch2/catch.hpp>
#include <string>

#include "simulated_cluster.hpp"

namespace kvhost::sharding::simulation {
namespace {

using Catch::Contains;

struct Formed : Cluster {
  Formed() { form(); }

  Machine& restore(int shard, const std::string& address, const Data& backup,
                   const std::string& first = "home1") {
    return start(address, settings_for(shard, first), restored(backup));
  }
  std::string advised_command(const std::string& first = "home1") {
    const std::vector<Advice> advice = at(first).coordinator.advice();
    return advice.empty() ? "" : advice[0].command();
  }
  void require_invariants() const {
    REQUIRE(served_twice.empty());
    REQUIRE(lost_keys().empty());
  }
};

}  // namespace

TEST_CASE_METHOD(Formed, "admission: a restored group is fenced, and then admitted in its place") {
  const int shard = GENERATE(1, 2);
  Machine& copy = restore(shard, home_of(shard), stop(home_of(shard)));
  at(home_of(shard == 1 ? 3 : 1)).is_cut_off = true;
  run(10);
  REQUIRE(copy.served().empty());
  at(home_of(shard == 1 ? 3 : 1)).is_cut_off = false;
  REQUIRE(run_until_whole());
  require_invariants();
}

TEST_CASE_METHOD(Formed, "admission: a whole set of backups needs no command, wherever it runs") {
  for (int shard = 1; shard <= 3; ++shard) {
    restore(shard, "spare" + std::to_string(shard), stop(home_of(shard)), "spare1");
  }
  REQUIRE(run_until_whole());
  require_invariants();
}

TEST_CASE_METHOD(Formed, "admission: a restore at other addresses needs the command") {
  const int shard = GENERATE(1, 2);
  Machine& old = at(home_of(shard));
  old.is_cut_off = true;
  Machine& copy = restore(shard, "spare", old.group.data);
  for (int other = 2; other <= 3 && shard == 1; ++other) {
    start(home_of(other), settings_for(other, "spare"), stop(home_of(other)));
  }
  run(15);
  REQUIRE(copy.served().empty());
  REQUIRE(advised_command(shard == 1 ? "spare" : "home1") ==
          "kvctl shard replace " + id_of(shard) + " --with spare");

  old.is_cut_off = false;
  REQUIRE_THAT(replace("home3", {id_of(shard), "spare"}).status().message(),
               Contains("still answers at " + old.address));
  stop(old.address);
  run(4);
  REQUIRE(replace("home3", {id_of(shard), "spare"}));
  REQUIRE(run_until_whole());
  require_invariants();
}

TEST_CASE_METHOD(Formed, "admission: nobody is admitted while another incarnation reports") {
  const Data backup = stop("home2");
  const Machine& one = restore(2, "home2", backup);
  const Machine& other = restore(2, "spare", backup);
  run(15);
  REQUIRE((one.served() | other.served()).empty());
  stop("spare");
  REQUIRE(run_until_whole());
}

TEST_CASE_METHOD(Formed, "admission: a replaced group returns only by command") {
  const int shard = GENERATE(1, 2);
  const std::string home = home_of(shard);
  const Data old = stop(home);
  restore(shard, home, old);
  REQUIRE(run_until_whole());
  stop(home);
  const Machine& back = start(home, settings_for(shard), old);
  run(20);
  REQUIRE(back.served().empty());
  REQUIRE(back.group.data.keys == old.keys);
  REQUIRE(replace("home3", {id_of(shard), home}));
  REQUIRE(run_until_whole());
  require_invariants();
}

TEST_CASE_METHOD(Formed,
                 "admission: a replaced group that never stopped gives way at first contact") {
  const int shard = GENERATE(1, 2);
  Machine& old = at(home_of(shard));
  old.is_cut_off = true;
  restore(shard, "spare", old.group.data);
  run(4);
  REQUIRE(replace("home3", {id_of(shard), "spare"}));
  run(10);
  REQUIRE(at("spare").served() == old.served());
  old.is_cut_off = false;
  // Another shard is enough.
  if (shard == 2) stop("home1");
  run(6);
  REQUIRE(old.served().empty());
}

TEST_CASE_METHOD(Formed, "admission: a group that starts alone serves after a few seconds") {
  const int shard = GENERATE(1, 2);
  const Data data = stop(home_of(shard));
  machines.clear();
  const Machine& alone = start(home_of(shard), settings_for(shard), data);
  run(2);
  REQUIRE(alone.served().empty());
  run(5);
  REQUIRE(alone.served().count() > 5000);
}

TEST_CASE_METHOD(Formed, "admission: a drill copy has no addresses, and serves its own slots") {
  const int shard = GENERATE(1, 2);
  const Data backup = at(home_of(shard)).group.data;
  const SlotSet slots = at(home_of(shard)).served();
  restore(shard, "drill", backup, "nowhere");
  run(10);
  REQUIRE(is_whole());
  for (const Shard& known : at("drill").map().shards) {
    REQUIRE((known.nodes.empty() || known.addresses("tcp") == Names{"drill"}));
  }

  Settings settings = settings_for(shard);
  settings.is_drill = true;
  const Data copy = stop("drill");
  REQUIRE(start("live", settings, backup).coordinator.check_configuration().code() ==
          StatusCode::CONFIG_ERROR);
  machines.clear();
  on_message = [](const std::string& to, std::string_view) { FAIL("the copy has called " << to); };
  REQUIRE(start("drill", settings, copy).coordinator.check_configuration());
  run(4);
  REQUIRE(at("drill").served() == slots);
  REQUIRE(at("drill").map().shards.size() == 1);
  REQUIRE(
      start("drill", settings_for(shard), stop("drill")).coordinator.check_configuration().code() ==
      StatusCode::CONFIG_ERROR);
}

TEST_CASE_METHOD(Formed, "admission: an empty group takes a shard's place only by command") {
  stop("home2");
  const Machine& group = start("home2", settings_for(2), empty());
  run(15);
  REQUIRE(group.served().empty());
  REQUIRE(advised_command() == "kvctl shard replace shard2 --with home2 --accept-data-loss");
}

TEST_CASE_METHOD(Formed, "admission: an empty first shard is not a new cluster") {
  Settings settings = settings_for(1);
  if (GENERATE(false, true)) settings.initial_shards.clear();
  // Its old shards may stay silent for a while, but not if it has no initial shards to wait for.
  for (const char* const other : {"home2", "home3"}) at(other).is_cut_off = !settings.serves_all();
  stop("home1");
  const Machine& first = start("home1", settings, empty());
  run(10);
  for (const char* const other : {"home2", "home3"}) at(other).is_cut_off = false;
  run(10);
  REQUIRE(served_twice.empty());
  REQUIRE(first.served().empty());
  REQUIRE(advised_command() == "kvctl shard replace shard1 --with home1 --accept-data-loss");
  REQUIRE_THAT(replace("home2", {"shard1", "home1"}).status().message(),
               Contains("--accept-data-loss"));
  const Result<ReplacementPlan> plan = replace("home2", {"shard1", "home1", true});
  REQUIRE(plan);
  REQUIRE(plan->empty.to_string() == "0-5461");
  REQUIRE(run_until_whole());
  require_invariants();
  REQUIRE(first.group.data.version > uint64_t{1} << 40);
}

TEST_CASE_METHOD(Formed,
                 "admission: a new first shard stops when a shard of the older cluster reports") {
  for (const char* const other : {"home2", "home3"}) at(other).is_cut_off = true;
  Settings settings = settings_for(1);
  settings.initial_shards.clear();
  stop("home1");
  const Machine& first = start("home1", settings, empty());
  run(10);
  REQUIRE(first.served() == SlotSet::all());
  at("home2").is_cut_off = false;
  run(3);
  stop("home2");
  run(10);
  REQUIRE(first.served().empty());
}

TEST_CASE_METHOD(Formed, "admission: a cancelled move makes no backup outdated") {
  const Data backup = at("home1").group.data;
  REQUIRE(move("home1", part_of(2), 3));
  at("home3").is_cut_off = true;
  run(2);
  REQUIRE(at("home1").coordinator.execute({"cancel", {}, {}, {}}));
  at("home3").is_cut_off = false;
  REQUIRE(run_until_whole());
  stop("home1");
  restore(1, "home1", backup);
  for (int i = 0; i < 10; ++i) {
    round();
    REQUIRE((at("home2").served() | at("home3").served()).count() == 10922);
  }
  REQUIRE(is_whole());
}

TEST_CASE_METHOD(Formed, "admission: a backup from before a move needs the command") {
  const Data backup = at("home2").group.data;
  REQUIRE(move("home1", part_of(2), 3));
  REQUIRE(run_until_whole());
  REQUIRE(move("home1", part_of(1), 2));
  REQUIRE(run_until_whole());
  stop("home2");
  const Machine& copy = restore(2, "home2", backup);
  run(15);
  REQUIRE(copy.served().empty());
  const Result<ReplacementPlan> plan = replace("home2", {"shard2", "home2"});
  REQUIRE(plan);
  REQUIRE(plan->empty == part_of(1));
  REQUIRE(plan->dropped == part_of(2));
  REQUIRE(plan->stale.to_string() == "6462-10922");
  REQUIRE(run_until_whole());
  require_invariants();
  for (const auto& [key, value] : copy.group.data.keys) REQUIRE(copy.own().serves(key_slot(key)));
}

TEST_CASE_METHOD(Formed, "admission: a replaced source cannot finish its move") {
  const Data backup = at("home2").group.data;
  REQUIRE(move("home1", part_of(2), 3));
  at("home3").is_cut_off = true;
  run(2);
  at("home3").is_cut_off = false;
  const Data old = stop("home2");
  restore(2, "home2", backup);
  REQUIRE(run_until_whole());

  // It reaches the target, but only with the steps of its move.
  Settings settings = settings_for(2);
  settings.wire = [wire = settings.wire](const std::string& to, std::string_view op,
                                         std::string_view body) -> Result<std::string> {
    if (op == "attend" || op == "inquire") return Status(StatusCode::CONNECTION_FAILED, "lost");
    return wire(to, op, body);
  };
  const Machine& zombie = start("old", settings, old);
  run(10);
  REQUIRE_THAT(zombie.move_problem.message(), Contains("a restore has ended the move"));
  REQUIRE((at("home3").served() & part_of(2)).empty());
}

TEST_CASE_METHOD(Formed, "admission: shards follow the first shard to new addresses") {
  start("moved", settings_for(1), stop("home1"));
  run(10);
  REQUIRE(is_whole());
  on_message = [](const std::string& to, std::string_view) { REQUIRE(to != "home1"); };
  for (int shard = 2; shard <= 3; ++shard) {
    start(home_of(shard), settings_for(shard), stop(home_of(shard)));
  }
  REQUIRE(run_until_whole());
}

TEST_CASE_METHOD(Formed,
                 "admission: a shard that the restored map does not know stops its rivals") {
  std::map<int, Data> backups;
  for (int shard = 1; shard <= 3; ++shard) backups[shard] = at(home_of(shard)).group.data;
  Machine& added = start("home4", settings_for(4), empty());
  run(2);
  REQUIRE(at("home1").coordinator.execute({"add", {}, {}, "home4"}));
  run(4);
  REQUIRE(move("home1", part_of(2), 4));
  REQUIRE(run_until_whole());
  added.is_cut_off = true;
  for (const auto& [shard, backup] : backups) restore(shard, home_of(shard), backup);
  run(10);
  REQUIRE(!(at("home2").served() & added.served()).empty());

  added.is_cut_off = false;
  run(8);
  REQUIRE(at("home2").served().empty());
  REQUIRE(advised_command() == "kvctl shard replace shard2 --with home2");
  REQUIRE(replace("home1", {"shard2", "home2"}).value_or(ReplacementPlan()).dropped == part_of(2));
  REQUIRE(run_until_whole());
  REQUIRE(added.served() == part_of(2));
}

}  // namespace kvhost::sharding::simulation
