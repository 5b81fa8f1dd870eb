// Chooses the backups to remove.
//
// Threads:   any.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace kvhost::backup {

// Both texts are empty for data that is older than ids.
struct Origin {
  std::string database;
  std::string incarnation;

  friend bool operator==(const Origin&, const Origin&) = default;
};

// One node's backups by name, which is by time.
using Origins = std::map<std::string, Origin>;

// Keeps the newest `keep` backups of the running incarnation, and all others: a restored node
// cannot know whether it has replaced its original or runs beside it. Backups without an id belong
// to `incarnation_without_id`, which is empty unless the database is older than ids.
inline std::vector<std::string> backups_to_remove(const Origins& backups, const Origin& own,
                                                  const std::string& incarnation_without_id,
                                                  std::size_t keep) {
  std::vector<std::string> names;
  std::size_t kept = 0;
  for (auto backup = backups.rbegin(); backup != backups.rend(); ++backup) {
    Origin origin = backup->second;
    if (origin.database.empty()) {
      if (incarnation_without_id.empty()) continue;
      origin = {own.database, incarnation_without_id};
    }
    if (origin != own) continue;
    if (++kept > keep) names.push_back(backup->first);
  }
  return names;
}

}  // namespace kvhost::backup
