// The rules of healing under random, overlapping faults. docs/TESTING.md explains the variables
// KVHOST_SIMULATION_….
#include <boost/describe/enumerators.hpp>
#include <boost/mp11/algorithm.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <cstdlib>
#include <iostream>

#include "kvhost/healing/decision.hpp"
#include "unit/healing_simulation/story.hpp"

namespace kvhost::simulation {
namespace {

uint64_t setting(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// A failing seed does not end the run.
Tally run_seeds() {
  const uint64_t only = setting("KVHOST_SIMULATION_SEED", 0);
  const uint64_t minutes = setting("KVHOST_SIMULATION_MINUTES", 0);
  const uint64_t first = only != 0 ? only : setting("KVHOST_SIMULATION_FIRST", 1);
  const uint64_t count =
      only != 0 ? 1 : setting("KVHOST_SIMULATION_SEEDS", minutes != 0 ? UINT32_MAX : 2000);
  const auto end = minutes != 0 ? std::chrono::steady_clock::now() + std::chrono::minutes(minutes)
                                : std::chrono::steady_clock::time_point::max();
  Tally tally;
  for (uint64_t seed = first; seed < first + count && std::chrono::steady_clock::now() < end;
       ++seed) {
    const Outcome outcome = run_story(seed, only != 0, tally);
    ++tally["stories"];
    if (outcome.problem.empty()) continue;
    std::cout << "KVHOST_SIMULATION_SEED=" << seed << " "
              << outcome.problem.substr(0, outcome.problem.find('\n')) << '\n'
              << outcome.story;
    FAIL_CHECK("the story above breaks a rule");
  }
  for (const auto& [what, times] : tally) std::cout << times << '\t' << what << '\n';
  return tally;
}

}  // namespace

TEST_CASE("healing keeps its rules in random stories, which reach every decision") {
  const Tally tally = run_seeds();
  using Decisions = boost::describe::describe_enumerators<host::Decision>;
  boost::mp11::mp_for_each<Decisions>([&](auto decision) {
    INFO(decision.name);
    CHECK(tally.contains(decision.name));
  });
  CHECK(tally.contains("a member changes its key"));
  CHECK(tally.contains("a member lacks its key"));
  CHECK(tally.contains("a peer is rejected for its key"));
}

}  // namespace kvhost::simulation
