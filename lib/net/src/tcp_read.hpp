// Reads a TCP socket, and learns from the same system call whether another read would block.
//
// A short read does not prove that, because the end of the stream can follow the last bytes, and a
// read also stops at urgent data. The option TCP_INQ reports what is left.
//
// Threads:   any.
// Errors:    a read sets errno. If the probe fails, TCP_INQ counts as unreliable.
#pragma once

#include <sys/types.h>

#include <span>

namespace kvhost::net {

// Whether TCP_INQ counts the end of a stream as input. Linux's does, but gVisor's does not. The
// first call tries it on the loopback interface.
bool is_tcp_inq_reliable();

struct TcpRead {
  ssize_t count;    // as from recv(), with errno
  bool is_drained;  // always false for a socket without TCP_INQ
};
TcpRead read_tcp(int descriptor, std::span<char> into);

}  // namespace kvhost::net
