// Tells a backup that was pruned during a command from one that is corrupt.
//
// Threads:   one.
// Errors:    CONFLICT if a backup was removed.
#pragma once

#include <string>
#include <vector>

#include "backup/place.hpp"

namespace kvhost::kvctl {

// Call it after reading has failed. `names` are backups that existed before. Returns CONFLICT if
// one of them is gone and missing files can cause `failure`.
inline Status check_were_kept(BackupPlace& place, const std::vector<std::string>& names,
                              StatusCode failure) {
  if (failure != StatusCode::CORRUPTION && failure != StatusCode::IO_ERROR &&
      failure != StatusCode::INVALID_ARGUMENT) {
    return {};
  }
  place.forget_contents();
  for (const std::string& name : names) {
    if (!place.is_missing(name)) continue;
    return {StatusCode::CONFLICT,
            place.path_of(name) +
                " was removed while this command read it; try again with what `kvctl backup list` "
                "shows now, and raise `keep` if the service prunes backups too soon"};
  }
  return {};
}

inline StatusCode outcome_of(const Result<engine::VerifyReport>& report) {
  return report && !report->is_whole() ? StatusCode::CORRUPTION : report.status().code();
}

}  // namespace kvhost::kvctl
