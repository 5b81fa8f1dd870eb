// Runs a program to its end and collects its output. The child gets default signal handling and no
// descriptors but its three streams, and it dies with this process, even after SIGKILL.
//
// Threads:   any; it blocks.
// Errors:    IO_ERROR if the child cannot be started, and CANCELLED.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::backup {

// Takes the standard output in pieces, in place of ChildResult::out. It must not throw.
using OutputSink = std::function<void(std::string_view)>;

struct ChildResult {
  int exit_code = 0;  // 128 + N after signal N, and 127 if the program could not be executed
  std::string out;
  std::string err;  // only the end of it
};

// `arguments` begins with the program's path. `is_cancelled` is called at least ten times a second,
// and the child is killed when it returns true.
Result<ChildResult> run_child(std::vector<std::string> arguments,
                              std::vector<std::string> environment,
                              const std::function<bool()>& is_cancelled,
                              const OutputSink& sink = {});

}  // namespace kvhost::backup
