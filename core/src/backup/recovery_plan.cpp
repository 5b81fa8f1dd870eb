// Finds the state that a point-in-time recovery restores.
#include <algorithm>
#include <map>

#include "backup/archive_links.hpp"
#include "backup/archive_reader.hpp"
#include "format/log_batch.hpp"
#include "kvhost/time_text.hpp"

namespace kvhost::engine {
namespace {

// A time that is further in the future than this comes from a wrong clock.
constexpr uint64_t kClockToleranceMs = 60'000;

// The last state of a run. A backup does not know the time of its last write, so its own is used.
RestorePoint end_of(const ArchiveRun& run) {
  RestorePoint end{run.leg.incarnation, run.leg.last, UINT64_MAX};
  for (const ArchivedFile& file : run.leg.files) {
    if (file.last != end.version) continue;
    end.time_ms = std::min(end.time_ms, file.is_empty() ? file.after_ms : file.last_ms);
  }
  if (end.time_ms == UINT64_MAX) end.time_ms = run.backups.back().created_at_ms;
  return end;
}

uint64_t alive_until_ms(const ArchiveRun& run) {
  return std::max(run.last_ms, run.backups.empty() ? 0 : run.backups.back().created_at_ms);
}

uint64_t highest_version_of(const ArchiveRun& run) {
  uint64_t highest = run.leg.last;
  for (const ArchivedFile& file : run.leg.files) highest = std::max(highest, file.end());
  return highest;
}

// The last run of the incarnation that was alive most recently. If its clock was ahead, the
// versions decide, because a restore starts above all versions of the archive.
RestorePoint newest_point(const ArchiveLinks& links, uint64_t now_ms) {
  auto last = std::ranges::max_element(links.runs(), {}, alive_until_ms);
  if (alive_until_ms(*last) > now_ms + kClockToleranceMs) {
    last = std::ranges::max_element(links.runs(), {}, highest_version_of);
  }
  while (last + 1 != links.runs().end() && last[1].leg.incarnation == last->leg.incarnation) ++last;
  return end_of(*last);
}

class TargetSearch {
 public:
  TargetSearch(FileSystem& files, const Archive& archive, const ArchiveLinks& links, Moment before)
      : files_(files), archive_(archive), links_(links), before_(before) {}

  // The first file of a restored database spans the time back to the restored state. The older
  // incarnation was alive during that time, so it is searched first.
  Result<std::optional<RestorePoint>> find() {
    std::optional<RestorePoint> found;
    for (const ArchiveRun& run : links_.runs()) {
      if (found && !has_taken_over(run, *found)) continue;
      if (!before_.is_time() && before_.value == run.leg.last + 1) return {end_of(run)};
      KVHOST_TRY_ASSIGN(found, find_in(run));
    }
    if (found || damage_.empty()) return found;
    return Status(StatusCode::CORRUPTION, damage_.front().problem +
                                              "; the history is intact up to" + " version " +
                                              std::to_string(intact_) + ", which --before " +
                                              std::to_string(intact_ + 1) + " restores");
  }

 private:
  // Whether `run` was alive between `point` and the target. A file in which the clock jumped ahead
  // spans the lives of later incarnations.
  bool has_taken_over(const ArchiveRun& run, const RestorePoint& point) const {
    return before_.is_time() && !run.leg.files.empty() &&
           std::ranges::any_of(run.backups, [&](const ArchivedBackup& backup) {
             return point.time_ms < backup.created_at_ms && backup.created_at_ms < before_.value;
           });
  }

  // After a clock was set back, several files span one time, and the newest counts.
  Result<std::optional<RestorePoint>> find_in(const ArchiveRun& run) {
    std::map<uint64_t, uint64_t> write_ms;
    for (const ArchivedFile& file : run.leg.files) {
      if (!file.is_empty()) write_ms[file.last] = file.last_ms;
    }
    uint64_t reached = 0;  // a version that existed before the target
    for (std::size_t i = run.leg.files.size(); i-- > 0;) {
      const ArchivedFile& file = run.leg.files[i];
      const auto known = write_ms.find(file.after);
      RestorePoint point{file.incarnation, file.after, file.after_ms};
      if (known != write_ms.end()) point.time_ms = std::min(point.time_ms, known->second);
      if (!before_.is_time() && before_.value == file.after + 1) return {point};
      if (before_.is_time() && point.time_ms < before_.value) {
        reached = std::max(reached, file.after);
      }
      const bool spans = before_.is_time()
                             ? point.time_ms < before_.value && before_.value <= file.last_ms
                             : file.start < before_.value && before_.value <= file.end() + 1;
      if (!spans) continue;
      KVHOST_TRY_ASSIGN(const bool is_intact, advance(file, point));
      const bool was_alive = !before_.is_time() || point.version != file.after ||
                             file.start == file.after ||
                             before_.value > links_.first_ms(file.incarnation);
      if (is_intact && was_alive && point.version >= reached) return {point};
    }
    return std::optional<RestorePoint>();
  }

  // Moves `point` over the file's batches that precede the target. False if the file is corrupt.
  Result<bool> advance(const ArchivedFile& file, RestorePoint& point) {
    if (file.is_empty()) return true;
    const auto take = [&](std::string_view batch) -> Result<bool> {
      const uint64_t version = last_sequence_of(batch);
      const uint64_t time_ms = LogBatchDecoder(batch).header().now_ms;
      if ((before_.is_time() ? time_ms : version) >= before_.value) return false;
      point = {file.incarnation, version, time_ms};
      return before_.is_time() || version + 1 < before_.value;
    };
    const std::size_t known = damage_.size();
    KVHOST_TRY(read_archived_file(files_, archive_, {&file, 1}, take, damage_));
    intact_ = std::max(intact_, point.version);
    return damage_.size() == known;
  }

  FileSystem& files_;
  const Archive& archive_;
  const ArchiveLinks& links_;
  const Moment before_;
  std::vector<Damage> damage_;
  uint64_t intact_ = 0;
};

Status unreachable_target(const Archive& archive, const ArchiveLinks& links,
                          std::optional<Moment> before, uint64_t now_ms) {
  const std::vector<RestorableInterval> intervals = restorable_intervals(archive);
  std::string available = intervals.empty() ? "; no backup is available" : "; available: ";
  for (const RestorableInterval& one : intervals) {
    available += (&one == intervals.data() ? "" : ", ") + one.to_string();
  }
  const auto refuse = [&](StatusCode code, std::string_view reason, const std::string& text) {
    return Status(code, text + available).with_reason(reason);
  };
  if (!before) {
    return refuse(StatusCode::CORRUPTION, kBrokenChain,
                  "no backup leads to the newest history file, because the chain is broken");
  }
  const bool is_time = before->is_time();
  const uint64_t value = before->value;
  const std::string target = is_time ? utc_time_text(value) : "version " + std::to_string(value);
  if (std::ranges::all_of(intervals, [&](const RestorableInterval& one) {
        return value <= (is_time ? one.first_ms : one.first_version);
      })) {
    return refuse(StatusCode::COMPACTED, kBeforeArchive, target + " precedes the oldest backup");
  }
  if (is_time && value > now_ms) {
    return refuse(StatusCode::INVALID_ARGUMENT, KVH_REASON_FUTURE, target + " is in the future");
  }
  if (std::ranges::all_of(links.runs(), [&](const ArchiveRun& run) {
        return value > (is_time ? run.last_ms : run.leg.last);
      })) {
    return refuse(StatusCode::INVALID_ARGUMENT, kBeyondArchive,
                  target +
                      " is beyond the end of the archive. If the node still has its data, run "
                      "`kvctl service backup copy-history` on it and restore again. Otherwise, "
                      "--latest restores the archive without the later writes");
  }
  return refuse(StatusCode::CORRUPTION, kBrokenChain,
                "no backup leads to " + target +
                    ", because the chain is broken or a crash or a restore has skipped it");
}

// A backup from a time at which the clock was ahead lacks the keys that seemed expired, and would
// pass that time on to the restored database. It is used only if no other leads to the target.
std::optional<RecoveryPlan> plan_from_sound_backup(Archive archive, const RestorePoint& target,
                                                   uint64_t now_ms) {
  std::erase_if(archive.backups, [now_ms](const ArchivedBackup& backup) {
    return backup.created_at_ms > now_ms + kClockToleranceMs;
  });
  return ArchiveLinks(archive).plan(target, ArchiveLinks::Base::kNearest);
}

}  // namespace

Result<RecoveryPlan> plan_recovery(FileSystem& files, const Archive& archive,
                                   std::optional<Moment> before, uint64_t now_ms) {
  const ArchiveLinks links(archive);
  std::optional<RestorePoint> target;
  if (before) {
    KVHOST_TRY_ASSIGN(target, TargetSearch(files, archive, links, *before).find());
    // The empty state spans all time before the database was created.
    if (target && target->version == 0 && before->is_time() &&
        before->value <= links.first_ms(target->incarnation)) {
      target.reset();
    }
  } else if (!links.runs().empty()) {
    target = newest_point(links, now_ms);
    KVHOST_TRY(check_backups_advance(archive, target->incarnation));
  }
  auto plan = target ? plan_from_sound_backup(archive, *target, now_ms) : std::nullopt;
  if (target && !plan) plan = links.plan(*target, ArchiveLinks::Base::kNearest);
  if (plan) return std::move(*plan);
  return unreachable_target(archive, links, before, now_ms);
}

}  // namespace kvhost::engine
