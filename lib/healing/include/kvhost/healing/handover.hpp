// Transfers the leadership away from a node that should not lead.
//
// Threads:   one.
// Errors:    none. A transfer that fails is tried again after a growing pause, with the next
//            candidate.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/backoff.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class Handover {
 public:
  // `why` begins the line in the log.
  void attempt(Ordering& ordering, const std::vector<std::string>& candidates,
               const std::string& why, int64_t now_ms, engine::Logger& log);

 private:
  Backoff backoff_{3'000, 30'000};
  int64_t last_ms_ = 0;  // of the last call
};

}  // namespace kvhost::host
