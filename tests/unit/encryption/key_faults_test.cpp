// A change of the key that is interrupted at each of its file system calls.
#include "key_story.hpp"

namespace kvhost::engine::testing {
namespace {

// Returns whether set_key() has succeeded.
bool attempt(KeyStory& story, KeyId key) {
  const bool is_set = story.engine().set_key(key).is_ok();
  static_cast<void>(story.try_add(is_set ? "later" : kSecret));
  static_cast<void>(story.engine().wait_until_idle());
  return is_set;
}

void heal_and_repeat(KeyStory& story, KeyId key) {
  story.faults.heal();
  // If the mark behind a synced record has failed, only the next write reports that.
  static_cast<void>(story.try_add());
  REQUIRE_OK(story.engine().resume());
  REQUIRE_OK(story.engine().set_key(key));
}

// The restarted engine completes the change by itself once the MANIFEST has the new key.
void check_restarted(KeyStory& story, const KeyChange& change, bool was_set) {
  story.check_contents();
  const KeyId key = story.engine().encryption().write_key;
  if (key != change.to) {
    REQUIRE(key == change.from);
    REQUIRE_FALSE(was_set);
    REQUIRE_OK(story.engine().set_key(change.to));
  }
  story.add(1, "later");
  story.wait_for_rewrites(change.to);
  story.check_contents();
  if (change.to == kPlaintext) return;
  Files files = files_in(story.disk, "db");
  REQUIRE_THAT(containing(files, "later"), Catch::Equals(""));
  std::erase_if(files, [](const auto& file) { return file.first.starts_with("db/history/"); });
  REQUIRE_THAT(containing(files, kSecret), Catch::Equals(""));
}

TEST_CASE("encryption: a change survives a crash at every call") {
  const KeyChange change = GENERATE(from_range(key_changes()));
  const std::string end = GENERATE("power cut", "partial power cut", "kill");
  uint64_t call = 1;
  for (bool has_died = true; has_died; ++call) {
    INFO(change.name << ", " << end << " at call " << call);
    KeyStory story(change.from);
    story.fill();
    const uint64_t seed = end == "power cut" ? 0 : call;
    story.disk.set_crash_after(call, seed);
    const bool was_set = attempt(story, change.to);
    has_died = story.disk.is_dead();
    end == "kill" ? story.kill() : story.crash({seed != 0, seed});
    check_restarted(story, change, was_set);
    REQUIRE_OK(story.engine().snapshot_at(Moment::of_version(1)).status());
  }
  CHECK(call > 30);
}

TEST_CASE("encryption: a replica's change survives a crash at every call") {
  uint64_t call = 1;
  for (bool has_died = true; has_died; ++call) {
    INFO("call " << call);
    KeyStory story(kPlaintext);
    story.fill();
    story.options().wal_sync = WalSync::kOff;
    story.reopen();
    story.disk.set_crash_after(call, call);
    const bool was_set = story.engine().set_key(fixture_key()).is_ok();
    has_died = story.disk.is_dead();
    story.crash({true, call});
    check_restarted(story, key_changes().front(), was_set);
  }
  CHECK(call > 15);
}

TEST_CASE("encryption: a change can be repeated after an I/O error at every call") {
  const KeyChange change = GENERATE(from_range(key_changes()));
  uint64_t call = 1;
  for (bool has_failed = true; has_failed; ++call) {
    INFO(change.name << ", call " << call);
    KeyStory story(change.from);
    story.fill();
    story.faults.fail("* * nth=" + std::to_string(call) + " once EIO");
    attempt(story, change.to);
    has_failed = story.faults.faults() != 0;
    heal_and_repeat(story, change.to);
    story.add(1, "later");
    story.crash();
    check_restarted(story, change, true);
  }
  CHECK(call > 30);
}

TEST_CASE("encryption: a change ends without a restart after a full disk at every call") {
  const KeyChange change = key_changes().front();
  uint64_t call = 1;
  for (bool has_failed = true; has_failed; ++call) {
    INFO("call " << call);
    KeyStory story(change.from);
    story.fill();
    story.faults.fail("create,preallocate,append,write,rename * nth=" + std::to_string(call) +
                      " always ENOSPC");
    attempt(story, change.to);
    has_failed = story.faults.faults() != 0;
    story.check_contents();
    heal_and_repeat(story, change.to);
    check_restarted(story, change, true);
    story.crash();
    story.check_contents();
  }
  CHECK(call > 15);
}

TEST_CASE("encryption: repeating a change removes the old files that it could not remove") {
  const std::string name = GENERATE("MANIFEST-*", "*.log", "spare-*");
  INFO(name);
  KeyStory story(kPlaintext, searchable_options(false));
  story.fill();
  story.faults.fail("remove " + name + " nth=1 once EIO");
  attempt(story, fixture_key());
  REQUIRE(story.faults.faults() == 1);
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  check_restarted(story, key_changes().front(), true);
}

}  // namespace
}  // namespace kvhost::engine::testing
