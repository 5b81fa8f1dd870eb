// Draws a story of overlapping faults from a seed, runs it, and ends the faults.
//
//   const Outcome outcome = run_story(7, /*is_verbose=*/false, tally);
#pragma once

#include <cstdint>
#include <string>

#include "unit/healing_simulation/record.hpp"

namespace kvhost::simulation {

struct Outcome {
  std::string problem;  // empty if all rules have held
  std::string story;
};

// A verbose story includes the nodes' logs.
Outcome run_story(uint64_t seed, bool is_verbose, Tally& tally);

}  // namespace kvhost::simulation
