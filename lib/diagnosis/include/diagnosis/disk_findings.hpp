// What `kvctl doctor` and the console say about bad disks.
//
// Threads:   any.
#pragma once

#include <string>
#include <vector>

#include "diagnosis/findings.hpp"

namespace kvhost::support {

inline constexpr const char* kDiskHangs =
    "the disk hangs: a write or a sync of a log has taken more than 10 s";
inline constexpr const char* kDataIsOutvoted =
    "this member has withdrawn, because its data differs from that of a majority";
inline constexpr const char* kStoppedByRollback =
    "this member has stopped voting and serving, because its disk was rolled back";

// Only the problems, the most urgent first.
std::vector<Finding> examine_disks(const NodeStatus& status);

// What to do about the corrupt tables of this node.
std::string rebuild_remedy(const NodeStatus& status);
// How to start a new cluster from what is left on a corrupt member.
std::string repair_advice(const std::string& member);

// "a, b, c"
std::string list_of(const std::vector<std::string>& ids);

}  // namespace kvhost::support
