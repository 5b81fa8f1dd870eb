// The file with which a restore informs the service that the database had a marked target. The
// service's own records were lost with the data directory.
//
// Threads:   any.
#pragma once

#include <string>

namespace kvhost::backup {

inline std::string restore_note_path(const std::string& data_dir) {
  return data_dir + "/.backup-targets/restored";
}

}  // namespace kvhost::backup
