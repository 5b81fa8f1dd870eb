// Decides from their names which history files a target needs, and whether they have a gap.
//
// Threads:   any.
// Format:    docs/formats/history.md
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "retention.hpp"

namespace kvhost::backup {

struct HistoryName {
  std::string incarnation;
  uint64_t after = 0;
  uint64_t last = 0;
  uint64_t last_ms = 0;

  // A mark has no writes. It states that `last` was still the last write at `last_ms`.
  bool is_mark() const { return after == last; }

  static std::optional<HistoryName> parse(std::string path) {
    if (!path.ends_with(".log")) return std::nullopt;
    std::ranges::replace(path, '-', ' ');
    std::istringstream fields(path.substr(path.rfind('/') + 1));
    HistoryName name;
    uint64_t unused = 0;
    fields >> name.incarnation >> name.after >> unused >> name.last >> unused >> name.last_ms;
    return fields ? std::optional(name) : std::nullopt;
  }
};

struct ScheduledBackup {
  Origin origin;
  uint64_t version = 0;
  bool is_own = false;
};
// The backups of all nodes' services by name, which is by time.
using ScheduledBackups = std::map<std::string, ScheduledBackup>;

class HistoryRules {
 public:
  // Nobody prunes the backups of a node that has left or does not lead. They would pin the running
  // incarnation's files for ever, so they count only while they are among the newest `keep`.
  HistoryRules(const ScheduledBackups& backups, Origin own, std::size_t keep)
      : own_(std::move(own)) {
    std::size_t newer = 0;
    for (auto entry = backups.rbegin(); entry != backups.rend(); ++entry) {
      const ScheduledBackup& backup = entry->second;
      if (backup.origin.database != own_.database) continue;
      if (backup.origin == own_) {
        newest_ = std::max(newest_.value_or(0), backup.version);
        if (++newer > keep && !backup.is_own) continue;
      }
      uint64_t& oldest = oldest_.try_emplace(backup.origin.incarnation, UINT64_MAX).first->second;
      oldest = std::min(oldest, backup.version);
    }
  }

  bool has_backup() const { return newest_.has_value(); }
  // Until the running incarnation has a backup, its chain may lead through any other.
  bool is_needed(const HistoryName& file) const {
    const auto oldest = oldest_.find(file.incarnation);
    if (oldest == oldest_.end()) return !newest_;
    return file.is_mark() ? file.last >= oldest->second : file.last > oldest->second;
  }

  // If `files` do not lead from a backup of the running incarnation to `version`, returns the least
  // version that a new backup must have.
  std::optional<uint64_t> gap_before(uint64_t version, std::vector<HistoryName> files) const {
    std::ranges::sort(files, std::greater(), &HistoryName::last);
    for (const HistoryName& file : files) {
      if (file.incarnation != own_.incarnation || file.last < version) continue;
      version = std::min(version, file.after);
    }
    return newest_ >= version ? std::nullopt : std::optional(version);
  }

 private:
  const Origin own_;
  std::map<std::string, uint64_t> oldest_;  // the version of each incarnation's oldest kept backup
  std::optional<uint64_t> newest_;          // of the running incarnation
};

}  // namespace kvhost::backup
