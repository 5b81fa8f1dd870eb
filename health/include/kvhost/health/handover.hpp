// Transfers the leadership away from a node whose disk is full or hangs.
//
// Threads:   one.
// Errors:    none. A transfer that fails is tried again at a later call, with the next candidate.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/engine/logger.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class Handover {
 public:
  // `why` begins the line in the log.
  void attempt(Ordering& ordering, const std::vector<std::string>& candidates,
               const std::string& why, int64_t now_ms, engine::Logger& log);

 private:
  int64_t next_ms_ = 0;
  std::size_t attempts_ = 0;
};

}  // namespace kvhost::host
