// Two ways to do the same work, in turns, so that both meet the same machine.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <vector>

#include "kvbench/sample_statistics.hpp"

namespace kvhost::engine::bench {

struct Way {
  const char* name;
  // Does all of the work once; returns a sum over what it has found.
  std::function<uint64_t()> run;
};

// Prints the median ns for each of the `operations` of a run, and how many times as fast `ours` is,
// with the interval. Ends the program if the two find different things.
inline void compare_in_turns(const std::string& title, uint64_t operations, const Way& usual,
                             const Way& ours) {
  constexpr int kTurns = 9;
  const uint64_t expected = usual.run();
  const auto ns_of = [&](const Way& way) {
    const auto start = std::chrono::steady_clock::now();
    const uint64_t found = way.run();
    const std::chrono::duration<double, std::nano> spent = std::chrono::steady_clock::now() - start;
    if (found == expected) return spent.count() / static_cast<double>(operations);
    std::fprintf(stderr, "%s: %s returned a different result\n", title.c_str(), way.name);
    std::exit(1);
  };
  std::vector<double> usual_ns, our_ns;
  for (int turn = 0; turn < kTurns; ++turn) {
    usual_ns.push_back(ns_of(usual));
    our_ns.push_back(ns_of(ours));
  }
  const auto gain = kvbench::ratio_interval(usual_ns, our_ns);
  std::printf("%-30s %s %6.1f ns   %s %6.1f ns   %.2f (%.2f – %.2f)\n", title.c_str(), usual.name,
              kvbench::median(usual_ns), ours.name, kvbench::median(our_ns), gain.ratio, gain.low,
              gain.high);
}

}  // namespace kvhost::engine::bench
