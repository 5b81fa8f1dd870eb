// Detects whether stderr leads to systemd's journal, which reads a line's priority from its prefix.
//
// Threads:   any.
// Source:    $JOURNAL_STREAM and SyslogLevelPrefix= in systemd.exec(5).
#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

namespace kvhost::host {

// The variable alone proves nothing, because a process inherits it even if stderr is redirected.
inline bool is_stderr_the_journal() {
  const char* const stream = ::secure_getenv("JOURNAL_STREAM");
  struct stat facts {};
  return stream != nullptr && ::fstat(STDERR_FILENO, &facts) == 0 &&
         stream == std::to_string(facts.st_dev) + ":" + std::to_string(facts.st_ino);
}

}  // namespace kvhost::host
