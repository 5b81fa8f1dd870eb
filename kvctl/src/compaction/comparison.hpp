// The results of `compaction compare`, and their forms as text, JSON and SVG.
//
// Threads:   any; pure functions.
#pragma once

#include <boost/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "compaction/trial.hpp"
#include "kvhost/host/offline_policies.hpp"

namespace kvhost::kvctl {

struct ComparedPolicy {
  host::PolicyChoice choice;
  std::string label;
  std::optional<Measurement> measured{};
  std::string failure{};  // if there is no measurement
};

struct Comparison {
  std::string workload;  // a sentence
  std::vector<std::string> notes;
  std::string way_to_more_writes = "Use a larger --size.";
  uint64_t scale = 1;
  uint64_t memtable_bytes = 0;
  std::vector<ComparedPolicy> policies;
};

std::string comparison_text(const Comparison& comparison);
boost::json::object comparison_json(const Comparison& comparison);
// Two charts over time: the space, and the bytes written.
std::string comparison_svg(const Comparison& comparison);

// "45 s", "12 min", "3.5 h" or "2.0 d".
std::string rounded_time_text(uint64_t ms);

}  // namespace kvhost::kvctl
