// Finds the other end of an IPv4 connection within this machine.
//
// Threads:   any.
// Lifetime:  the caller keeps the socket open during a call.
// Errors:    the scan returns 0 if it cannot read the table.
#pragma once

#include <sys/types.h>

#include <optional>

namespace kvhost::conformance {

// Returns the inode of the peer's socket, or 0 if the peer has closed it. Returns nothing if the
// kernel gives no answer, for example because it lacks sock_diag(7).
std::optional<ino_t> query_peer_inode(int socket);

// Reads the same from /proc/net/tcp. This takes seconds on a busy machine with many sockets.
ino_t scan_for_peer_inode(int socket);

}  // namespace kvhost::conformance
