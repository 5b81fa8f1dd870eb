// Walks the stack of the code that a signal has interrupted, and finds the plugin in it.
//
// Threads:   in a signal handler. GCC's unwinder finds its tables without a lock since glibc 2.35.
// Errors:    a corrupt stack can cause a second fault, so each frame is logged when it is found.
#pragma once

#include <string_view>

namespace kvhost::host {

struct StackFacts {
  std::string_view plugin;  // the innermost one, or empty
  bool is_in_host = false;  // the plugin has called the host
  bool is_called_by_host = false;
};

StackFacts walk_stack(bool logs_frames);

}  // namespace kvhost::host
