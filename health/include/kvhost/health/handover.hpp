// Transfers the leadership away from a node whose disk is full or hangs.
//
// Threads:   one.
// Errors:    none. A transfer that fails is tried again at a later call, with the next candidate.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "kvhost/engine/logger.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class Handover {
 public:
  // `why` begins the line in the log.
  void attempt(Ordering& ordering, const std::vector<std::string>& candidates,
               const std::string& why, engine::Logger& log);

 private:
  std::chrono::steady_clock::time_point next_;
  std::size_t attempts_ = 0;
};

}  // namespace kvhost::host
