// Chooses the database and the target of a point-in-time recovery, and refuses a move's middle.
#include "backup/point_in_time.hpp"

#include <algorithm>
#include <filesystem>

#include "backup/pruning.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/engine/clock.hpp"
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

Result<const engine::Archive*> chosen_archive(Invocation& call, const Archives& archives) {
  const std::string& place = call.arguments[0];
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
  return call.usage("choose one database with --database or --shard; " + place +
                    " has the history of " + choices);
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

}  // namespace

Result<Recovery> restore_point_in_time(Invocation& call, BackupPlace& place,
                                       const std::string& data_dir) {
  std::optional<Moment> before;
  if (const auto text = call.option("before")) {
    if (call.has("latest")) return call.usage("--before and --latest exclude each other");
    const Result<Moment> parsed = parse_moment(*text);
    if (!parsed) return call.usage("--before: " + parsed.error().message());
    before = *parsed;
  }
  KVHOST_TRY_ASSIGN(const PlaceContents contents, read_place(place));
  const auto& [backups, archives] = contents;
  KVHOST_TRY_ASSIGN(const engine::Archive* const archive, chosen_archive(call, archives));
  auto& files = engine::posix_file_system();
  const auto planned =
      engine::plan_recovery(files, *archive, before, engine::system_clock().wall_ms());
  if (planned.status().code() == StatusCode::CORRUPTION) {
    std::vector<std::string> names(archive->backups.size());
    std::ranges::transform(archive->backups, names.begin(), &engine::ArchivedBackup::name);
    KVHOST_TRY(check_were_kept(place, names, StatusCode::CORRUPTION));
  }
  if (!planned) return with_unreadable_backups(planned.error(), backups);
  const engine::RecoveryPlan& plan = *planned;
  const auto step = [&](const std::string& directory) -> Result<uint64_t> {
    KVHOST_TRY_ASSIGN(const uint64_t seen, engine::roll_forward(files, *archive, plan, directory));
    KVHOST_TRY(check_is_outside_move(*archive, plan, directory));
    return seen;
  };
  Result<backup::Listing> base = place.restore(plan.backup.name, data_dir, step);
  if (base.status().code() == StatusCode::NO_SPACE) {
    return with_space_needed(base.error(), *backups.at(plan.backup.name), plan, data_dir);
  }
  KVHOST_TRY(check_were_kept(place, {plan.backup.name}, base.status().code()));
  KVHOST_TRY(base.status());
  return Recovery{std::move(*base),
                  {{"restored_version", plan.target.version},
                   {"restored_time", utc_time_text(plan.target.time_ms)}}};
}

}  // namespace kvhost::kvctl
