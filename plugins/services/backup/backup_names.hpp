// The names of one node's backups in a place that other nodes and people may use too. They consist
// of the UTC time and the node id, as in 20260131T235959.999Z-node1, so they sort by time.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kvhost::backup {

class BackupNames {
 public:
  explicit BackupNames(std::string node_id);

  // The node id, without the characters that a name must not have.
  const std::string& node() const { return node_; }
  std::string at(uint64_t time_ms) const;
  // Returns nothing unless `name` is one of this node's names, followed by `suffix`.
  std::optional<uint64_t> time_of(const std::string& name, const std::string& suffix = {}) const;
  // Whether `name` is one of any node's names.
  static bool is_scheduled(const std::string& name);

 private:
  std::string node_;
};

}  // namespace kvhost::backup
