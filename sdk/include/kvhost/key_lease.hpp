// Finds the lease of a key, so that a caller can write the key again without detaching it.
//
// Threads:   as Store.
// Lifetime:  as Store.
// Errors:    those of a read of the key. A host before kvhost 0.6.0 refuses the command.
#pragma once

#include <string_view>

namespace kvhost {

// The name for Store::command(). Its argument is the key itself, in the call's space. Its answer is
// {"lease":ID}, or {"lease":null} if the key is absent or has no lease. A lease that has ended is
// reported until it has deleted the key.
inline constexpr std::string_view kLeaseOfCommand = "lease-of";

}  // namespace kvhost
