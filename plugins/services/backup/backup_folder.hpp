// The backups of one node in a directory that other nodes and people may use too. Their names
// consist of the UTC time and the node id, as in 20260131T235959.999Z-node1.
//
// Threads:   any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::backup {

class BackupFolder {
 public:
  BackupFolder(std::string directory, std::string node_id);

  const std::string& directory() const { return directory_; }
  // Creates the directory and checks that it is writable.
  Status prepare() const;
  std::string name_at(uint64_t time_ms) const;
  // The times of the complete backups, oldest first.
  std::vector<uint64_t> list() const { return times_of({}); }
  // Removes all but the newest `keep` backups, and the remains of interrupted ones.
  Status prune(std::size_t keep) const;

 private:
  std::vector<uint64_t> times_of(std::string_view suffix) const;

  std::string directory_;
  std::string node_id_;
};

}  // namespace kvhost::backup
