#include "backup/archive_links.hpp"

#include <algorithm>
#include <tuple>

#include "kvhost/engine/identity.hpp"
#include "kvhost/time_text.hpp"

namespace kvhost::engine {
namespace {

// A file or a backup.
struct ArchivePiece {
  uint64_t incarnation = 0;
  uint64_t after = 0;
  uint64_t last = 0;
  uint64_t time_ms = 0;
  const ArchivedFile* file = nullptr;
  const ArchivedBackup* backup = nullptr;
};

// The versions of a jump belong to the lost writes of another run.
bool has_state(const ArchiveRun& run, uint64_t version) {
  return std::ranges::count(run.backups, version, &ArchivedBackup::version) != 0 ||
         std::ranges::any_of(run.leg.files, [version](const ArchivedFile& file) {
           return file.start < version && version <= file.last;
         });
}

}  // namespace

ArchiveLinks::ArchiveLinks(const Archive& archive) {
  std::vector<ArchivePiece> pieces;
  pieces.reserve(archive.files.size() + archive.backups.size());
  for (const ArchivedFile& file : archive.files) {
    pieces.push_back({file.incarnation, file.after, file.last, file.last_ms, &file, nullptr});
  }
  for (const ArchivedBackup& one : archive.backups) {
    pieces.push_back({one.incarnation, one.version, one.version, one.created_at_ms, nullptr, &one});
  }
  for (const ArchivePiece& piece : pieces) {
    uint64_t& first = first_ms_.try_emplace(piece.incarnation, UINT64_MAX).first->second;
    first = std::min(first, piece.time_ms);
  }
  std::ranges::stable_sort(pieces, {}, [this](const ArchivePiece& piece) {
    return std::tuple(first_ms(piece.incarnation), piece.incarnation, piece.after, piece.time_ms);
  });
  for (const ArchivePiece& piece : pieces) {
    if (runs_.empty() || runs_.back().leg.incarnation != piece.incarnation ||
        runs_.back().leg.last < piece.after) {
      runs_.push_back({{piece.incarnation, piece.after, piece.last, {}}, {}, 0});
    }
    ArchiveRun& run = runs_.back();
    run.leg.last = std::max(run.leg.last, piece.last);
    if (piece.backup != nullptr) run.backups.push_back(*piece.backup);
    if (piece.file == nullptr) continue;
    run.leg.files.push_back(*piece.file);
    run.last_ms = std::max(run.last_ms, piece.time_ms);
  }
}

// Prepends the legs that lead to `version` in `run`. It leaves `plan` unchanged if there are none.
// NOLINTNEXTLINE(misc-no-recursion): each level visits another incarnation
bool ArchiveLinks::extend(RecoveryPlan& plan, const ArchiveRun& run, uint64_t version,
                          Base base) const {
  const ArchivedBackup* own = nullptr;
  for (const ArchivedBackup& backup : run.backups) {
    if (backup.version <= version && (own == nullptr || base == Base::kNearest)) own = &backup;
  }
  const auto prepend_leg = [&](uint64_t after) {
    RecoveryPlan::Leg leg{run.leg.incarnation, after, version, {}};
    // The files that have the write `after` show whether the others continue the same state.
    for (const ArchivedFile& file : run.leg.files) {
      if (!file.is_empty() && file.last >= after && file.after < version) leg.files.push_back(file);
    }
    plan.legs.insert(plan.legs.begin(), std::move(leg));
  };
  if (own == nullptr || base == Base::kOldest) {
    prepend_leg(run.leg.after);
    for (const ArchiveRun& earlier : runs_) {
      if (earlier.leg.incarnation == run.leg.incarnation) break;
      if (has_state(earlier, run.leg.after) && extend(plan, earlier, run.leg.after, base)) {
        return true;
      }
    }
    plan.legs.erase(plan.legs.begin());
  }
  if (own == nullptr) return false;
  prepend_leg(own->version);
  plan.backup = *own;
  return true;
}

std::optional<RecoveryPlan> ArchiveLinks::plan(const RestorePoint& target, Base base) const {
  RecoveryPlan made{target, {}, {}};
  for (const ArchiveRun& run : runs_) {
    if (run.leg.incarnation == target.incarnation && run.leg.after <= target.version &&
        target.version <= run.leg.last && extend(made, run, target.version, base)) {
      return made;
    }
  }
  return std::nullopt;
}

std::optional<RestorableInterval> ArchiveLinks::interval_of(const ArchiveRun& run) const {
  RecoveryPlan way;
  if (!extend(way, run, run.leg.last, Base::kOldest)) return std::nullopt;
  const uint64_t from_ms =
      way.legs.size() == 1 ? way.backup.created_at_ms : first_ms(run.leg.incarnation);
  return RestorableInterval{run.leg.incarnation,
                            way.legs.back().after,
                            run.leg.last,
                            from_ms,
                            std::max(from_ms, run.last_ms),
                            !run.leg.files.empty()};
}

std::vector<RestorableInterval> restorable_intervals(const Archive& archive) {
  const ArchiveLinks links(archive);
  std::vector<RestorableInterval> intervals;
  for (const ArchiveRun& run : links.runs()) {
    if (const auto interval = links.interval_of(run)) intervals.push_back(*interval);
  }
  return intervals;
}

std::string RestorableInterval::to_string() const {
  return utc_time_text(first_ms) + " to " + utc_time_text(last_ms) + " (versions " +
         std::to_string(first_version) + " to " + std::to_string(last_version) +
         " of incarnation " + identity_text(incarnation) + ")";
}

}  // namespace kvhost::engine
