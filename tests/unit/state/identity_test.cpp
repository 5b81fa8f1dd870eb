// How a database gets its id, and when it begins a new incarnation.
#include "kvhost/engine/identity.hpp"

#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/repair.hpp"
#include "state_world.hpp"
#include "unit/engine/engine_story.hpp"
#include "verify/manifest_rewrite.hpp"
#include "verify/manifest_state.hpp"

namespace kvhost::engine::testing {
namespace {

// Leaves the MANIFEST as a release without ids would have written it.
void drop_identity(FileSystem& files, const std::string& directory) {
  REQUIRE(rewrite_manifest(files, directory, [](VersionEdit& edit) { edit.identity.reset(); }));
  REQUIRE(stored_identity(files, directory).value().id == 0);
}

void downgrade(Replica& replica) {
  replica.engine.reset();
  drop_identity(replica.disk, "/data");
}

void check_continues(const DatabaseIdentity& before, const DatabaseIdentity& after) {
  CHECK(after.id == before.id);
  CHECK(after.predates_ids == before.predates_ids);
  CHECK(after.incarnation() != before.incarnation());
  auto expected = before.incarnations;
  expected.push_back(after.incarnation());
  CHECK(after.incarnations == expected);
}

Status apply_nothing(Replica& replica, uint64_t cluster) {
  const OrderedBatch nothing;
  return replica.engine->apply({"test", cluster, 1, 1}, std::span(&nothing, 1)).status();
}

}  // namespace

TEST_CASE("identity: a new database has its own, which survives a crash and uses no version") {
  Story story;
  const DatabaseIdentity identity = story.engine().identity();
  CHECK(identity.id != 0);
  CHECK(identity.incarnations.size() == 1);
  CHECK(identity.first_sequence == 0);
  CHECK_FALSE(identity.predates_ids);
  CHECK(Story().engine().identity().id != identity.id);
  story.crash();
  CHECK(story.engine().identity() == identity);
  CHECK(story.put("first", "v") == 1);
  REQUIRE(story.engine().checkpoint("checkpoint"));
  CHECK(stored_identity(story.disk, "checkpoint").value() == identity);
  CHECK(stored_identity(story.disk, "nowhere").status().code() == StatusCode::INVALID_ARGUMENT);
}

TEST_CASE("identity: a database from before ids gets one once") {
  Story story;
  story.put("key", "v");
  story.shut();
  drop_identity(story.disk, "db");
  story.open();
  const DatabaseIdentity identity = story.engine().identity();
  CHECK(identity.id != 0);
  CHECK(identity.predates_ids);
  story.crash();
  CHECK(story.engine().identity() == identity);
}

TEST_CASE("identity: a jump of the versions begins an incarnation") {
  Story story;
  const uint64_t old_version = story.put("old", "v");
  const DatabaseIdentity before = story.engine().identity();
  REQUIRE(story.engine().advance_sequence());
  const DatabaseIdentity after = story.engine().identity();
  check_continues(before, after);
  CHECK(old_version < after.first_sequence);
  story.crash();
  CHECK(story.engine().identity() == after);
  CHECK(story.put("new", "v") == after.first_sequence);
}

TEST_CASE("identity: each restore of a backup is another incarnation of the same database") {
  Story story;
  story.put("key", "v");
  const DatabaseIdentity original = story.engine().identity();
  story.shut();
  REQUIRE(create_backup(story.disk, "db", "backups", "b", 1));
  CHECK(stored_identity(story.disk, "backups/b").value() == original);
  REQUIRE(restore_backup(story.disk, "backups/b", "one"));
  REQUIRE(restore_backup(story.disk, "backups/b", "two"));
  const DatabaseIdentity one = stored_identity(story.disk, "one").value();
  check_continues(original, one);
  CHECK(one.first_sequence > 1);
  CHECK(stored_identity(story.disk, "two").value().incarnation() != one.incarnation());
}

TEST_CASE("identity: a member's backup from before ids continues the upgraded cluster") {
  Replica member;
  member.open();
  REQUIRE(member.apply_to(5));
  downgrade(member);
  REQUIRE(create_backup(member.disk, "/data", "/backups", "b", 1));
  REQUIRE(restore_backup(member.disk, "/backups/b", "/restored"));
  member.open();
  CHECK(member.engine->identity().predates_ids);
  check_continues(member.engine->identity(), stored_identity(member.disk, "/restored").value());
}

TEST_CASE("identity: empty members derive it from their cluster, also after a crash") {
  Replica one;
  Replica two;
  Replica outsider;
  for (Replica* const replica : {&one, &two, &outsider}) replica->open();
  REQUIRE(apply_nothing(one, 7));
  REQUIRE(apply_nothing(two, 7));
  REQUIRE(apply_nothing(outsider, 8));
  const DatabaseIdentity shared = one.engine->identity();
  CHECK(two.engine->identity() == shared);
  CHECK(outsider.engine->identity().id != shared.id);
  two.disk.halt();
  two.engine.reset();
  two.disk.crash({});
  two.open();
  REQUIRE(apply_nothing(two, 7));
  CHECK(two.engine->identity() == shared);
}

TEST_CASE("identity: the derivation is the same in every release") {
  Replica member;
  member.open();
  REQUIRE(apply_nothing(member, 7));
  CHECK(identity_text(member.engine->identity().id) == "ae6ae254566ebd62");
  CHECK(identity_text(member.engine->identity().incarnation()) == "a3968cd023e87859");
  CHECK(identity_text(0xab) == "00000000000000ab");
}

TEST_CASE("identity: members that are upgraded at different positions agree") {
  Replica early;
  Replica late;
  early.open();
  late.open();
  REQUIRE(early.apply_to(3));
  REQUIRE(late.apply_to(9));
  for (Replica* const replica : {&early, &late}) {
    downgrade(*replica);
    replica->open();
  }
  CHECK(early.engine->identity() == late.engine->identity());
}

TEST_CASE("identity: data that enters a cluster keeps it, and a checkpoint passes it on") {
  Replica seed;
  seed.open();
  WriteBatch batch;
  batch.put(0, "standalone", "v");
  REQUIRE(seed.engine->write({}, batch));
  const DatabaseIdentity identity = seed.engine->identity();
  REQUIRE(seed.apply_to(3));
  CHECK(seed.engine->identity() == identity);
  Replica joiner;
  joiner.open();
  REQUIRE(install(seed, seed.make_checkpoint(), joiner));
  CHECK(joiner.engine->identity() == identity);
}

TEST_CASE("identity: a checkpoint from a release without ids does not take a member's away") {
  Replica leader;
  Replica member;
  Replica joiner;
  for (Replica* const replica : {&leader, &member, &joiner}) {
    // Only a random number lets the joiner derive the id again.
    replica->cluster = 0x51a7'e2b4'680f'9d3c;
    replica->open();
  }
  REQUIRE(leader.apply_to(9));
  REQUIRE(member.apply_to(3));
  REQUIRE(member.engine->advance_sequence());
  const DatabaseIdentity identity = member.engine->identity();
  leader.make_checkpoint();
  drop_identity(leader.disk, "/data/transfer-1");
  const StateManifest checkpoint = describe_state(leader.disk, "/data/transfer-1").value();
  REQUIRE(install(leader, checkpoint, member));
  CHECK(member.engine->identity() == identity);
  REQUIRE(install(leader, checkpoint, joiner));
  CHECK(joiner.engine->identity().id == leader.engine->identity().id);
  CHECK(joiner.engine->identity().incarnations == leader.engine->identity().incarnations);
}

TEST_CASE("identity: repair keeps it for a member that can rejoin, and continues it otherwise") {
  Replica member;
  member.open();
  REQUIRE(member.apply_to(5));
  const DatabaseIdentity identity = member.engine->identity();
  member.engine.reset();
  REQUIRE(member.disk.create_directories("/data/journals"));
  RepairOptions options;
  options.companions = {"/data/journals"};
  REQUIRE(repair_database(member.disk, "/data", "/rejoins", options));
  CHECK(stored_identity(member.disk, "/rejoins").value() == identity);

  REQUIRE(member.disk.remove("/data/CURRENT"));
  REQUIRE(repair_database(member.disk, "/data", "/seed", options));
  check_continues(identity, stored_identity(member.disk, "/seed").value());
}

TEST_CASE("identity: repair without a MANIFEST makes a new one and says so") {
  Story story;
  story.put("key", "v");
  const DatabaseIdentity lost = story.engine().identity();
  story.shut();
  REQUIRE(story.disk.remove(read_manifest_state(story.disk, "db").value().path));
  const RepairReport report = repair_database(story.disk, "db", "repaired", {}).value();
  const DatabaseIdentity identity = stored_identity(story.disk, "repaired").value();
  CHECK(identity.id != 0);
  CHECK(identity.id != lost.id);
  CHECK_FALSE(identity.predates_ids);
  CHECK_THAT(report.notes.back(), Catch::Contains("has a new id"));
}

}  // namespace kvhost::engine::testing
