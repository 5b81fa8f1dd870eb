#include "unit/healing_simulation/story.hpp"

#include <array>
#include <deque>
#include <functional>
#include <iterator>
#include <set>

#include "unit/healing_simulation/administrator.hpp"
#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

constexpr uint64_t kAmpleSpace = uint64_t{1} << 40;

class Story {
 public:
  Story(uint64_t seed, bool is_verbose, Tally& tally) : world_(seed, is_verbose, tally) {
    if (seed % 5 == 0) world_.keys = {++last_key_};
  }
  Outcome run();

 private:
  using Event = void (Story::*)(Machine&);
  Machine& some_member();
  Nanos some_time() { return time_.between(kSecond, (time_.one_in(3) ? 40 : 12) * kSecond); }
  void note(const Machine& machine, const std::string& what, bool disturbs = true);
  // Undoes a fault after some time, and at the latest when the story ends.
  void lift(Nanos delay, const std::string& what, bool disturbs, std::function<void()> undo);
  void take_down(Machine& machine, Ending how);
  void start_later(Machine& machine, Nanos delay);
  void take_snapshots();
  void reload_keys(Machine& machine) const;
  void fail_reads_for(Machine& machine, Nanos time);

  // Processes and links.
  void restart(Machine& machine);
  void crash(Machine& machine);
  void cut_all_power(Machine& machine);
  void pause(Machine& machine);
  void partition(Machine& machine);
  void delay_reports(Machine& machine);
  void hang(Machine& machine);
  void fail_reads(Machine& machine) {
    fail_reads_for(machine, time_.between(kSecond, 5 * kSecond));
  }
  // The operator.
  void promote(Machine& /*machine*/) { administrator_.promote(); }
  void move(Machine& machine);
  void change_members(Machine& machine);
  // Keys.
  void rotate_key(Machine& machine);
  void give_wrong_key(Machine& machine);
  // Disks.
  void bad_block(Machine& machine);
  void bad_manifest(Machine& machine);
  void fail_reads_long(Machine& machine);
  void fill_disk(Machine& machine);
  void fail_copies(Machine& machine);
  void differ(Machine& machine);
  // Rollbacks.
  void roll_back(Machine& machine);
  void roll_back_log(Machine& machine);
  void roll_back_several(Machine& machine);
  void boot_stale_copy(Machine& machine);

  World world_;
  Timeline& time_ = world_.time;
  Record& record_ = world_.record;
  Administrator administrator_{world_};
  std::map<const Machine*, Snapshot> snapshots_;
  std::deque<std::function<void()>> undos_;
  std::set<const Machine*> unreliable_;
  bool has_changed_members_ = false;
  engine::KeyId last_key_ = 0;
  std::set<const Machine*> with_wrong_key_;
};

Machine& Story::some_member() {
  const auto place = static_cast<std::ptrdiff_t>(time_.below(record_.members.size()));
  return *std::next(record_.members.begin(), place)->second;
}

void Story::note(const Machine& machine, const std::string& what, bool disturbs) {
  time_.narrate(machine.name() + ": " + what);
  if (disturbs) record_.disturb();
}

void Story::lift(Nanos delay, const std::string& what, bool disturbs, std::function<void()> undo) {
  auto& once = undos_.emplace_back([this, what, disturbs, undo = std::move(undo)] {
    time_.narrate(what);
    if (disturbs) record_.disturb();
    undo();
  });
  time_.after(delay, [&once] {
    if (once) std::exchange(once, nullptr)();
  });
}

void Story::start_later(Machine& machine, Nanos delay) {
  lift(delay, machine.name() + " starts", true, [this, &machine] { world_.start(machine); });
}

void Story::take_down(Machine& machine, Ending how) {
  world_.end(machine, how);
  start_later(machine, time_.one_in(2) ? time_.below(2 * kSecond) : some_time());
}

// ---- processes and links

void Story::restart(Machine& machine) {
  note(machine, "stopped");
  take_down(machine, Ending::kStop);
}

void Story::crash(Machine& machine) {
  const bool is_killed = time_.one_in(2);
  note(machine, is_killed ? "killed" : "power cut");
  take_down(machine, is_killed ? Ending::kKill : Ending::kPowerCut);
}

void Story::cut_all_power(Machine& machine) {
  note(machine, "power cut, with all others");
  for (const auto& [id, member] : record_.members) take_down(*member, Ending::kPowerCut);
}

void Story::pause(Machine& machine) {
  if (machine.process == nullptr) return;
  note(machine, "paused");
  machine.is_paused = true;
  lift(some_time(), machine.name() + " continues", true, [&machine] { machine.is_paused = false; });
}

void Story::partition(Machine& machine) {
  const bool is_from_all = time_.one_in(2);
  const bool is_one_way = time_.one_in(3);
  const Machine& other = some_member();
  std::vector<std::pair<const Machine*, const Machine*>> cuts;
  for (const Machine& peer : world_.machines) {
    if (!is_from_all && &peer != &other) continue;
    cuts.emplace_back(&machine, &peer);
    if (!is_one_way) cuts.emplace_back(&peer, &machine);
  }
  note(machine, std::string(is_one_way ? "cannot send to " : "cut off from ") +
                    (is_from_all ? "all" : other.id));
  world_.cuts.insert(cuts.begin(), cuts.end());
  lift(some_time(), machine.name() + " is reconnected", true, [this, cuts] {
    for (const auto& cut : cuts) world_.cuts.extract(cut);
  });
}

void Story::delay_reports(Machine& machine) {
  note(machine, "reports arrive late everywhere", false);
  world_.are_reports_late = true;
  lift(some_time(), "reports are timely", false, [this] { world_.are_reports_late = false; });
}

void Story::hang(Machine& machine) {
  if (machine.hangs_since != 0) return;
  note(machine, "the disk hangs");
  machine.hangs_since = time_.now();
  lift(some_time(), machine.name() + ": the disk responds", true,
       [&machine] { machine.hangs_since = 0; });
}

void Story::fail_reads_for(Machine& machine, Nanos time) {
  // Two short failures in a row would be a long one.
  if (machine.process == nullptr || !unreliable_.insert(&machine).second) return;
  note(machine, "reads fail", false);
  machine.do_reads_fail = true;
  static_cast<void>(machine.process->read_table());
  lift(time, machine.name() + ": reads work", false, [&machine] { machine.do_reads_fail = false; });
}

// ---- the operator

void Story::move(Machine& machine) {
  if (machine.hangs_since != 0 || world_.machines.size() > record_.members.size()) return;
  const bool updates_peers = !time_.one_in(3);
  note(machine, updates_peers ? "moved" : "moved, which the others' files do not say");
  administrator_.move(machine, updates_peers);
  record_.rolled_back(machine, /*can_know=*/false);
  // The operator's machine is the new one, so an earlier fault must not start the old one.
  machine.is_retired = true;
}

void Story::change_members(Machine& machine) {
  const Machine* const leader = world_.leader();
  if (leader == nullptr || leader == &machine || std::exchange(has_changed_members_, true)) return;
  note(machine, "the operator changes the members");
  const std::size_t size = record_.members.size();
  if (size < 5 && time_.one_in(3)) {
    administrator_.add("z");
  } else if (size > 2 && leader->peers.chosen_write_quorum == 0 && !time_.one_in(3)) {
    administrator_.remove(machine.id);
  } else if (size % 2 == 1 && machine.hangs_since == 0) {
    administrator_.replace(machine.id);
    snapshots_.erase(&machine);
  }
}

// ---- keys

void Story::rotate_key(Machine& machine) {
  note(machine, "a rotation begins", false);
  world_.keys.insert(world_.keys.begin(), ++last_key_);
  for (Machine& member : world_.machines) {
    lift(time_.one_in(2) ? time_.below(kSecond) : some_time(), member.name() + " reloads its keys",
         true, [this, &member] {
           if (!with_wrong_key_.contains(&member)) reload_keys(member);
         });
  }
}

void Story::give_wrong_key(Machine& machine) {
  if (!with_wrong_key_.insert(&machine).second) return;
  note(machine, "restarted with a wrong key");
  take_down(machine, Ending::kStop);
  machine.keys = {++last_key_};
  lift(some_time(), machine.name() + " gets the right keys", true, [this, &machine] {
    with_wrong_key_.erase(&machine);
    reload_keys(machine);
    world_.start(machine);
  });
}

// The operator drops no key, so that every snapshot can be opened.
void Story::reload_keys(Machine& machine) const {
  machine.keys.insert(machine.keys.begin(), world_.keys.begin(), world_.keys.end());
}

// ---- disks

void Story::bad_block(Machine& machine) {
  if (machine.disk.tables.applied.index == 0) return;
  const bool is_hot = time_.one_in(4);
  note(machine, is_hot ? "a hot block is bad" : "a cold block is bad", is_hot);
  machine.disk.block = std::max(machine.disk.block, is_hot ? Block::kHot : Block::kCold);
  if (machine.process != nullptr) static_cast<void>(machine.process->read_table());
  if (time_.one_in(4)) bad_block(some_member());
}

void Story::bad_manifest(Machine& machine) {
  if (machine.disk.tables.applied.index == 0) return;
  note(machine, "the MANIFEST is corrupt");
  take_down(machine, Ending::kPowerCut);
  machine.disk.is_unopenable = true;
}

void Story::fail_reads_long(Machine& machine) {
  machine.have_reads_failed_long = true;
  fail_reads_for(machine, time_.between(12 * kSecond, 30 * kSecond));
}

void Story::fill_disk(Machine& machine) {
  const bool is_full = time_.one_in(4);
  note(machine, is_full ? "the disk is full" : "the disk cannot hold a copy", false);
  machine.set_free_space(is_full ? 0 : kDataBytes / 2);
  if (!is_full && time_.one_in(2)) return;
  lift(some_time(), machine.name() + " has space again", false,
       [&machine] { machine.set_free_space(kAmpleSpace); });
}

void Story::fail_copies(Machine& machine) {
  note(machine, "copies fail", false);
  machine.do_copies_fail = true;
  lift(time_.between(20 * kSecond, 60 * kSecond), machine.name() + ": copies work", false,
       [&machine] { machine.do_copies_fail = false; });
}

void Story::differ(Machine& machine) {
  if (machine.process == nullptr || machine.process->replica().is_fresh()) return;
  note(machine, "the data silently differs", false);
  machine.process->strategy().add_flaw(time_.number() | 1);
}

// ---- rollbacks

void Story::take_snapshots() {
  for (const auto& [id, machine] : record_.members) snapshots_[machine] = machine->snapshot();
}

void Story::roll_back(Machine& machine) {
  if (!snapshots_.contains(&machine)) return;
  note(machine, "rolled back");
  take_down(machine, Ending::kPowerCut);
  machine.restore(snapshots_.at(&machine));
  record_.rolled_back(machine, machine.disk.can_know_of_rollback);
}

void Story::roll_back_log(Machine& machine) {
  if (!snapshots_.contains(&machine) || machine.has("damaged")) return;
  const lf::testing::SimDisk& old = snapshots_.at(&machine).disk.log;
  // The member has had time to record an index beyond the old log.
  const uint64_t old_end = old.entries.empty() ? UINT32_MAX : old.entries.rbegin()->first;
  const uint64_t recorded = machine.process == nullptr ? 0 : machine.process->recorded_index();
  note(machine, "the log alone is rolled back");
  take_down(machine, Ending::kKill);
  Disk& disk = machine.disk;
  if (disk.short_log_lacks == 0) disk.was_rolled_back = disk.is_rolled_back;
  disk.short_log_lacks = std::max(disk.short_log_lacks, recorded);
  disk.is_refilling = false;
  disk.log = old;
  record_.rolled_back(machine, recorded > old_end || disk.can_know_of_rollback);
}

void Story::roll_back_several(Machine& machine) {
  roll_back(machine);
  roll_back(some_member());
}

void Story::boot_stale_copy(Machine& machine) {
  for (Machine& old : world_.machines) {
    if (!old.is_retired || old.process != nullptr) continue;
    note(old, "the old machine boots");
    old.is_retired = false;
    world_.start(old);
    lift(40 * kSecond, old.name() + " is switched off", true, [this, &old] {
      world_.end(old, Ending::kStop);
      old.is_retired = true;
    });
    const auto member = record_.members.find(old.id);
    if (member != record_.members.end() && !time_.one_in(3)) restart(*member->second);
    return;
  }
  move(machine);
}

// ---- the whole

Outcome Story::run() {
  static constexpr std::array kHarmless = {
      &Story::restart,   &Story::crash,         &Story::cut_all_power, &Story::pause,
      &Story::partition, &Story::delay_reports, &Story::hang,          &Story::fail_reads,
      &Story::promote,   &Story::move,          &Story::change_members};
  static constexpr std::array kHarmful = {&Story::bad_block,       &Story::bad_block,
                                          &Story::bad_manifest,    &Story::fill_disk,
                                          &Story::fail_copies,     &Story::differ,
                                          &Story::differ,          &Story::roll_back,
                                          &Story::roll_back_log,   &Story::roll_back_several,
                                          &Story::boot_stale_copy, &Story::fail_reads_long};
  const std::size_t size = time_.one_in(2) ? 3 : time_.between(2, 5);
  const auto quorum = static_cast<uint32_t>(time_.one_in(12) ? time_.between(1, size) : 0);
  time_.narrate(std::to_string(size) + " members, write_quorum " + std::to_string(quorum));
  administrator_.form_cluster(size, quorum);
  record_.start();
  time_.run_for(2 * kSecond);
  take_snapshots();
  time_.run_for(time_.between(kSecond, 8 * kSecond));
  // A few kinds of events make up a story, so that they meet each other and themselves.
  std::vector<Event> kinds;
  for (uint64_t i = time_.below(4); i > 0; --i)
    kinds.push_back(kHarmful[time_.below(kHarmful.size())]);
  const bool is_harmless = kinds.empty();
  for (uint64_t i = time_.below(3) + (is_harmless ? 2 : 0); i > 0; --i) {
    kinds.push_back(kHarmless[time_.below(kHarmless.size())]);
  }
  if (!world_.keys.empty()) kinds.insert(kinds.end(), {&Story::rotate_key, &Story::give_wrong_key});
  record_.expect_no_healing(is_harmless);
  for (uint64_t events = time_.between(2, 7); events > 0 && !time_.has_ended(); --events) {
    (this->*kinds[time_.below(kinds.size())])(some_member());
    time_.run_for(time_.below((time_.one_in(3) ? 30 : 5) * kSecond));
    if (time_.one_in(3)) administrator_.promote();
    if (time_.one_in(6)) take_snapshots();
  }
  time_.run_for(time_.below(15 * kSecond));
  for (std::function<void()>& undo : undos_) {
    if (undo) std::exchange(undo, nullptr)();
  }
  time_.narrate("the faults have ended");
  administrator_.finish();
  return {time_.problem(), time_.story()};
}

}  // namespace

Outcome run_story(uint64_t seed, bool is_verbose, Tally& tally) {
  return Story(seed, is_verbose, tally).run();
}

}  // namespace kvhost::simulation
