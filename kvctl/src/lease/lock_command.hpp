// `kvctl lock`: runs a command while holding a lock, and stops it if the lock may be lost.
//
// Threads:   call it before the process has other threads, which would receive its signals.
// Errors:    CONDITION_FAILED if it gives up waiting, and KEY_ABSENT if the lock is lost.
#pragma once

#include "invocation.hpp"

namespace kvhost::kvctl {

Status run_lock(Invocation& call);

}  // namespace kvhost::kvctl
