// Chooses the database and the target of a point-in-time recovery, and refuses a move's middle.
#include "backup/point_in_time.hpp"

#include <algorithm>
#include <filesystem>

#include "backup/pruning.hpp"
#include "encryption/offline_keys.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/assert.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/identity.hpp"
#include "kvhost/moment_text.hpp"
#include "kvhost/shard_map.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/time_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

// Whether a shard's records show a move. Once the handover is complete, only the clean-up is left.
class MoveRecords {
 public:
  void put(std::string_view key, std::string_view value) {
    if (key == shard_keys::kMap) {
      const auto map = decode_shard_record<ShardMap>(value, key);
      is_planned_ = map && !map->moves.empty();
    } else if (key == shard_keys::kOwnership) {
      const MoveStage stage =
          decode_shard_record<Ownership>(value, key).value_or(Ownership()).stage;
      takes_part_ = stage != MoveStage::kIdle && stage != MoveStage::kCleaning &&
                    stage != MoveStage::kDropping;
    }
  }
  bool show_move() const { return is_planned_ || takes_part_; }

 private:
  bool is_planned_ = false;
  bool takes_part_ = false;
};

Status check_is_outside_move(const engine::Archive& archive, const engine::RecoveryPlan& plan,
                             const std::string& directory) {
  auto& files = engine::posix_file_system();
  MoveRecords restored;
  for (const std::string_view key : {shard_keys::kMap, shard_keys::kOwnership}) {
    KVHOST_TRY_ASSIGN(const auto value,
                      engine::read_restored_key(files, directory, KVH_SERVICE_SPACE, key));
    if (value) restored.put(key, *value);
  }
  if (!restored.show_move()) return {};
  MoveRecords replayed;
  uint64_t began_ms = 0;
  const Status read = engine::read_archived_puts(
      files, archive, plan, KVH_SERVICE_SPACE,
      [&](std::string_view key, std::string_view value, uint64_t time_ms) {
        const bool was_moving = replayed.show_move();
        replayed.put(key, value);
        if (!was_moving) began_ms = replayed.show_move() ? time_ms : 0;
      });
  const std::string text = "slots were moving at that point, so the shards would not match; ";
  if (!read || began_ms == 0) {
    return {StatusCode::CONFLICT,
            text + "the history does not reach back to the move's start, so choose a later time"};
  }
  return {StatusCode::CONFLICT, text + "restore all shards with --before " +
                                    utc_time_text(began_ms) +
                                    ", when the move began, or choose a time after the move"};
}

Result<const engine::Archive*> chosen_database(Invocation& call, const std::string& place,
                                               const Archives& archives) {
  if (archives.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  place +
                      " has no history files; specify the directory or remote of the service "
                      "backup, which copies them if the node has a [history] retention");
  }
  std::vector<const engine::Archive*> matches;
  std::string choices;
  for (const auto& [database, one] : archives) {
    choices += (choices.empty() ? "" : ", ") + database;
    if (!one.shard.empty()) choices += " (" + printable(one.shard) + ")";
    if (call.option("database").value_or(database) == database &&
        call.option("shard").value_or(one.shard) == one.shard) {
      matches.push_back(&one.archive);
    }
  }
  if (matches.size() == 1) return matches.front();
  if (call.format != Format::kJson) call.streams.err << restorable_text(archives);
  return call.usage("choose one database with --database or --shard; " + place +
                    " has the history of " + choices);
}

// The part of the archive that --incarnation chooses.
Result<engine::Archive> chosen_incarnation(Invocation& call, engine::Archive archive) {
  const auto wanted = call.option("incarnation");
  if (!wanted) return archive;
  const auto is_other = [id = *wanted](const auto& part) {
    return engine::identity_text(part.incarnation) != id;
  };
  std::erase_if(archive.backups, is_other);
  std::erase_if(archive.files, is_other);
  if (!archive.backups.empty()) return archive;
  return call.usage("--incarnation: no backup has this id; `kvctl backup list` shows the ids");
}

// A restored copy that ran beside its original may have been a drill, and a time names a state of
// each. The original has the lower versions.
Status check_is_not_a_drill(const engine::Archive& archive, uint64_t incarnation, uint64_t now_ms) {
  // A later time comes from a wrong clock.
  const uint64_t plausible_ms = now_ms + 60'000;
  std::map<uint64_t, uint64_t> highest;
  for (const engine::ArchivedFile& file : archive.files) {
    highest[file.incarnation] = std::max(highest[file.incarnation], file.end());
  }
  const auto intervals = engine::restorable_intervals(archive);
  for (const engine::RestorableInterval& copy : intervals) {
    for (const engine::RestorableInterval& other : intervals) {
      if (copy.incarnation != incarnation || other.incarnation == incarnation) continue;
      if (other.last_ms <= copy.first_ms || copy.last_ms <= other.first_ms) continue;
      if (other.last_ms > plausible_ms || highest[other.incarnation] > highest[incarnation])
        continue;
      return {StatusCode::CONFLICT, "a restored copy ran beside its original; add --incarnation " +
                                        engine::identity_text(other.incarnation) +
                                        " for the original, " + other.to_string() +
                                        ", or --incarnation " + engine::identity_text(incarnation) +
                                        " for the copy, " + copy.to_string()};
    }
  }
  return {};
}

// Such a backup may be the one that the chain lacks.
Status with_unreadable_backups(const Status& failure, const Listings& backups) {
  std::string text = failure.message();
  for (const auto& [name, backup] : backups) {
    if (!backup) text += "; the backup " + name + " cannot be read: " + backup.error().message();
  }
  return failure.with_message(text);
}

Status with_space_needed(const Status& failure, const backup::Listing& base,
                         const engine::RecoveryPlan& plan, const std::string& data_dir) {
  uint64_t bytes = base.bytes();
  for (const engine::RecoveryPlan::Leg& leg : plan.legs) {
    for (const engine::ArchivedFile& file : leg.files) bytes += file.bytes;
  }
  auto& files = engine::posix_file_system();
  Result<uint64_t> free = files.free_bytes(data_dir);
  if (!free) free = files.free_bytes(std::filesystem::absolute(data_dir).parent_path());
  return failure.with_message(failure.message() + "; the backup and its history have " +
                              rounded_size_text(bytes) + ", and " +
                              rounded_size_text(free.value_or(0)) + " is free");
}

Result<engine::RecoveryPlan> plan_from(BackupPlace& place, const engine::Archive& archive,
                                       std::optional<Moment> before) {
  const uint64_t now_ms = engine::system_clock().wall_ms();
  auto plan = engine::plan_recovery(engine::posix_file_system(), archive, before, now_ms);
  if (plan.status().code() == StatusCode::CORRUPTION) {
    std::vector<std::string> names(archive.backups.size());
    std::ranges::transform(archive.backups, names.begin(), &engine::ArchivedBackup::name);
    KVHOST_TRY(check_were_kept(place, names, StatusCode::CORRUPTION));
  }
  if (plan && (!before || before->is_time())) {
    KVHOST_TRY(check_is_not_a_drill(archive, plan->target.incarnation, now_ms));
  }
  return plan;
}

// Returns false if the plan's backup is corrupt, and then replaces `listing` with the cause.
Result<bool> follow_plan(BackupPlace& place, const engine::Archive& archive,
                         const engine::RecoveryPlan& plan, const std::string& data_dir,
                         uint64_t jump, Result<backup::Listing>& listing) {
  bool was_copied = false;
  const auto step = [&](const std::string& directory) -> Result<uint64_t> {
    was_copied = true;
    KVHOST_TRY_ASSIGN(const uint64_t seen,
                      engine::roll_forward(engine::posix_file_system(), archive, plan, directory));
    KVHOST_TRY(check_is_outside_move(archive, plan, directory));
    return seen;
  };
  const Status restored = place.restore(plan.backup.name, data_dir, step, jump).status();
  if (restored) return true;
  if (restored.code() == StatusCode::NO_SPACE) {
    return with_space_needed(restored, *listing, plan, data_dir);
  }
  KVHOST_TRY(check_were_kept(place, {plan.backup.name}, restored.code()));
  if (was_copied || restored.code() != StatusCode::CORRUPTION) return restored;
  listing = restored;
  return false;
}

// A backup whose MANIFEST is corrupt has no id, so no archive lists it. It matters if it is newer.
void note_corrupt_manifests(BackupPlace& place, uint64_t restored_version, Listings& backups) {
  for (auto& [name, backup] : backups) {
    if (!backup || !backup->database.empty() || backup->last_sequence <= restored_version) continue;
    if (outcome_of(place.verify(name, {})) != StatusCode::CORRUPTION) continue;
    backup = Status(StatusCode::CORRUPTION, "it is corrupt, and may have had later writes");
  }
}

Recovery report_recovery(Invocation& call, const Listings& backups,
                         const engine::RecoveryPlan& plan, uint64_t wanted_version) {
  Recovery done{*backups.at(plan.backup.name),
                {{"restored_version", plan.target.version},
                 {"restored_time", utc_time_text(plan.target.time_ms)}}};
  boost::json::array skipped;
  for (const auto& [name, backup] : backups) {
    if (backup) continue;
    skipped.emplace_back(name);
    call.streams.err << "kvctl: skipped the backup " << name << ": "
                     << one_line(backup.error().message()) << '\n';
  }
  if (!skipped.empty()) done.reached["skipped_backups"] = std::move(skipped);
  if (plan.target.version < wanted_version) {
    call.streams.err << "kvctl: the writes after version " << plan.target.version << " and up to "
                     << wanted_version << " are lost, because only a skipped backup has them\n";
  }
  return done;
}

}  // namespace

Result<engine::Archive> chosen_archive(Invocation& call, const std::string& place,
                                       const Archives& archives) {
  KVHOST_TRY_ASSIGN(const engine::Archive* const archive, chosen_database(call, place, archives));
  return chosen_incarnation(call, *archive);
}

Status check_jump(BackupPlace& place, const std::string& name, uint64_t jump) {
  if (jump == 0) return {};
  // The restore itself reports a backup that cannot be read.
  const Result<PlaceContents> contents = read_place(place);
  if (!contents || !contents->backups.contains(name) || !contents->backups.at(name)) return {};
  const backup::Listing& own = *contents->backups.at(name);
  KVHOST_TRY(check_listed_keys(own, place.path_of(name)));
  KVHOST_TRY(check_identities_are_known(place, contents->backups, own.last_sequence + jump));
  uint64_t highest = own.last_sequence;
  for (const auto& [other_name, other] : contents->backups) {
    if (other && other->database == own.database) highest = std::max(highest, other->last_sequence);
  }
  if (const auto found = contents->archives.find(own.database); found != contents->archives.end()) {
    for (const auto& file : found->second.archive.files) highest = std::max(highest, file.end());
  }
  if (jump > highest - own.last_sequence) return {};
  return {StatusCode::INVALID_ARGUMENT,
          "--bump-version: the later backups or their history reach version " +
              std::to_string(highest) + ", so the jump must exceed " +
              std::to_string(highest - own.last_sequence)};
}

Result<Recovery> restore_point_in_time(Invocation& call, BackupPlace& place,
                                       const std::string& data_dir, uint64_t jump) {
  std::optional<Moment> before;
  if (const auto text = call.option("before")) {
    if (call.has("latest")) return call.usage("--before and --latest exclude each other");
    const Result<Moment> parsed = parse_moment(*text);
    if (!parsed) return call.usage("--before: " + parsed.error().message());
    before = *parsed;
  }
  KVHOST_TRY_ASSIGN(PlaceContents contents, read_place(place));
  KVHOST_TRY_ASSIGN(const engine::Archive* const archive,
                    chosen_database(call, call.arguments[0], contents.archives));
  // A backup whose key is missing may be the one that the restore needs.
  const Status hidden = check_identities_are_known(place, contents.backups);
  const auto is_wanted = [&](const engine::ArchivedBackup& backup) {
    const std::string id = engine::identity_text(backup.incarnation);
    return call.option("incarnation").value_or(id) == id;
  };
  if (std::ranges::none_of(archive->backups, is_wanted)) KVHOST_TRY(hidden);
  KVHOST_TRY_ASSIGN(engine::Archive usable, chosen_incarnation(call, *archive));
  // The history also leads from an earlier backup to the target.
  for (uint64_t wanted_version = 0;;) {
    const Result<engine::RecoveryPlan> plan = plan_from(place, usable, before);
    if (!plan && !hidden && plan.error().code() != StatusCode::ENCRYPTION_KEY_MISSING) {
      return hidden.with_message(hidden.message() + "; without that backup, " +
                                 plan.error().message());
    }
    if (!plan) return with_unreadable_backups(plan.error(), contents.backups);
    if (!before) {
      KVHOST_TRY(check_identities_are_known(place, contents.backups, plan->target.version + 1));
    }
    wanted_version = std::max(wanted_version, plan->target.version);
    const std::string& name = plan->backup.name;
    KVHOST_TRY_ASSIGN(const bool is_restored, follow_plan(place, *archive, *plan, data_dir, jump,
                                                          contents.backups.at(name)));
    if (is_restored) {
      note_corrupt_manifests(place, plan->target.version, contents.backups);
      return report_recovery(call, contents.backups, *plan, wanted_version);
    }
    const auto removed =
        std::erase_if(usable.backups, [&](const auto& one) { return one.name == name; });
    KVHOST_ASSERT(removed == 1, "a restore would try the same backup for ever");
  }
}

}  // namespace kvhost::kvctl
