// The progress and the findings of one target's verification, which a JSON file keeps across
// restarts. Files are named by their content_id(), and lists by their path.
//
// Threads:   one at a time.
// Errors:    those of the file system, and CORRUPTION.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "kvhost/result.hpp"

namespace kvhost::backup {

struct VerificationRecord {
  // A missing file gives an empty record.
  static Result<VerificationRecord> load(const std::string& path);
  Status save(const std::string& path) const;

  uint64_t started_ms = 0;   // of the latest pass, or of the wait for the first one
  uint64_t verified_ms = 0;  // the start of the latest pass that could read every file
  uint64_t repaired_files = 0;
  std::string last_repair;
  std::set<std::string> pending;
  // The messages about the files that are bad, and about those whose state is unknown.
  std::map<std::string, std::string> corrupt;
  std::map<std::string, std::string> unreadable;
};

}  // namespace kvhost::backup
