// Follows the links between an archive's files and backups, from their names alone.
//
// A version names one write in all incarnations, because each new incarnation jumps ahead. A chain
// therefore continues in whichever incarnation has the write that its oldest file follows.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kvhost/engine/archive.hpp"

namespace kvhost::engine {

// The files and backups of one incarnation that are connected.
struct ArchiveRun {
  RecoveryPlan::Leg leg;                // its files are ordered by `after`
  std::vector<ArchivedBackup> backups;  // oldest first
  uint64_t last_ms = 0;                 // the history is complete until this time
};

class ArchiveLinks {
 public:
  enum class Base : uint8_t { kNearest, kOldest };

  explicit ArchiveLinks(const Archive& archive);

  // The runs of an incarnation are adjacent, and both are ordered oldest first.
  const std::vector<ArchiveRun>& runs() const { return runs_; }
  // The earliest time at which the incarnation is known to have existed.
  uint64_t first_ms(uint64_t incarnation) const { return first_ms_.at(incarnation); }
  // Returns nothing if no backup leads to `target`.
  std::optional<RecoveryPlan> plan(const RestorePoint& target, Base base) const;
  // Returns nothing if no backup leads into the run.
  std::optional<RestorableInterval> interval_of(const ArchiveRun& run) const;

 private:
  bool extend(RecoveryPlan& plan, const ArchiveRun& run, uint64_t version, Base base) const;

  std::vector<ArchiveRun> runs_;
  std::map<uint64_t, uint64_t> first_ms_;
};

}  // namespace kvhost::engine
