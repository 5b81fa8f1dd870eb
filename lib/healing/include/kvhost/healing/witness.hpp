// Decides from a peer's pulse whether its disk was rolled back.
//
// Reports may arrive late and in any order, so only two things prove a rollback:
// 1. A run that this node has not seen, whose predecessors do not reach the remembered count.
// 2. A count that stays below the remembered one for 10 s, as after a snapshot of a VM's memory.
// A directory that is new to this node must have joined later than the remembered one.
//
// Threads:   one at a time.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "kvhost/healing/pulse_file.hpp"

namespace kvhost::host {

// Whether a directory at `mark` lacks a state that it has reported. This proves a rollback if
// `mark` is the directory's latest one, which only the member itself can know.
bool lacks(const PulseMark& mark, const PulseMark& seen);

class Witness {
 public:
  // Returns whether the peer has gone back, and otherwise remembers its mark in `peers`.
  bool has_gone_back(WitnessedPeers& peers, const std::string& id, const PulseMark& mark,
                     int64_t now_ms);

 private:
  // A series of reports, all of them below the remembered count.
  struct LowReports {
    int64_t first_ms = 0;
    int64_t last_ms = 0;
  };
  bool stays_low(const std::string& id, int64_t now_ms);

  std::map<std::string, LowReports> low_;
};

}  // namespace kvhost::host
