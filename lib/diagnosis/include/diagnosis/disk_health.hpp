// What a node knows about its own disk and those of the other members. The status section, the
// metrics and `kvctl doctor` all show this value.
//
// Threads:   a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace kvhost::support {

struct RebuildState {
  std::string obstacle;  // empty if the copy runs or is about to begin
  // The obstacles that may need an operator.
  bool replicas_differ = false;
  bool lacks_space = false;
  bool lacks_source = false;
};

struct DiskHealth {
  bool hangs = false;
  std::vector<std::string> hanging_members;
  std::string pulse_failure;  // why the file PULSE cannot be written

  std::vector<std::string> refused_members;  // which this node has seen in a later state
  std::vector<std::string> refused_by;       // the members that have seen this node in one
  bool is_rolled_back = false;               // it knows that, and has stopped

  std::string replacement;  // why this node replaces itself, and what it waits for
  std::vector<std::string> replacing_members;
  std::string damaged_directory;  // holds the files from before a replacement

  std::string corrupt_table;  // in the database that the node serves from
  uint64_t rebuilds = 0;      // how often a checkpoint has replaced a corrupt table in this run
  std::optional<RebuildState> rebuild;  // of a member with corrupt tables
  std::string copy_obstacle;            // why the disk cannot hold the checkpoint that it needs
  bool is_last_scrub_clean = false;

  uint64_t last_comparison_ms = 0;  // Unix time; 0: none in this run
  bool skips_comparisons = false;   // because a member once allowed a lossy drop, but not this one
  std::vector<std::string> differing_members;
  bool is_withdrawn = false;  // because its data differs from that of a majority
  std::vector<std::string> withdrawn_members;
  std::string withdrawal_obstacle;  // why it has not withdrawn although it is outvoted
};

}  // namespace kvhost::support
