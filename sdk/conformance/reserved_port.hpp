// A TCP port on 127.0.0.1 that stays available until a plugin listens on it, and while the plugin
// restarts.
//
// The kernel can give an ephemeral port to any other socket as soon as it is closed, and holding
// the port open would shut out a plugin that does not set SO_REUSEADDR. The port is therefore taken
// from outside the ephemeral range, and an abstract socket with its number keeps other validations
// away. A program that is configured with that very port can still take it.
//
// Threads:   any.
// Lifetime:  the reservation ends with the value, or with the last process that inherited it.
// Errors:    reserve_port() returns the number 0 if no port is available.
#pragma once

#include <cstdint>

#include "kvhost/listen.hpp"

namespace kvhost::conformance {

struct ReservedPort {
  uint16_t number = 0;
  ScopedFd lock;
};

// Falls back to an ephemeral port if the system has no other.
ReservedPort reserve_port();

}  // namespace kvhost::conformance
