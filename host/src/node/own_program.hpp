// How this process was started, so that it can execute itself again under the same process id.
//
// Threads:   main.
// Lifetime:  create it before the node opens any file.
// Errors:    IO_ERROR.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "kvhost/status.hpp"

namespace kvhost::host {

class OwnProgram {
 public:
  OwnProgram();

  // Fails if the program's file is gone.
  static Status check();
  // Returns only if it fails.
  Status execute();

 private:
  std::vector<std::string> arguments_;
  std::set<int> inherited_;  // file descriptors
};

}  // namespace kvhost::host
