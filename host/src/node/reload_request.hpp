// `kvhost --reload PID`: a SIGHUP whose sender learns the outcome. The signal carries a number that
// names a socket for the answer, so the right to signal the node is the only credential.
//
// Threads:   any.
// Errors:    CONFIG_ERROR if the node has rejected the reload, and IO_ERROR without an answer.
// Format:    docs/protocols/reload.md
#pragma once

#include <sys/types.h>

#include <string>

#include "kvhost/result.hpp"

namespace kvhost::host {

struct ReloadRequester {
  pid_t process = 0;  // 0 after a plain SIGHUP
  int number = 0;
};

// Waits for the outcome, and returns the node's report.
Result<std::string> request_reload(pid_t node);
// Never blocks, and ignores a requester that has gone.
void answer_reload(ReloadRequester requester, const Result<std::string>& outcome);

}  // namespace kvhost::host
