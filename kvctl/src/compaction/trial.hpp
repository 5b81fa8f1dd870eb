// Runs one workload through the engine under one policy, on a simulated clock.
//
// Threads:   one, beside those of the engine.
// Lifetime:  a policy that hangs keeps its thread, so a trial belongs in a process of its own.
// Errors:    PLUGIN_ERROR if the policy is quarantined or too slow. Otherwise those of the engine.
#pragma once

#include <boost/describe.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "compaction/workloads.hpp"
#include "kvhost/engine/options.hpp"

namespace kvhost::kvctl {

// In both structs, sizes are those of the full-sized node, and count only SSTables.
struct TrialSample {
  uint64_t time_ms = 0;  // since the start
  uint64_t data_bytes = 0;
  uint64_t written_bytes = 0;
  uint64_t space_bytes = 0;
  uint64_t peak_bytes = 0;  // since the previous sample
  uint64_t runs = 0;
  uint64_t expiry_lag_ms = 0;
};
BOOST_DESCRIBE_STRUCT(TrialSample, (),
                      (time_ms, data_bytes, written_bytes, space_bytes, peak_bytes, runs,
                       expiry_lag_ms))

struct Measurement {
  double write_amplification = 0;
  uint64_t peak_bytes = 0;
  uint64_t final_bytes = 0;
  double mean_runs = 0;
  uint64_t expiry_lag_ms = 0;
  // Whether the data with that lag was still there at the end.
  bool expiry_lag_is_lower_bound = false;
  // False if the policy got its figures in a way that no operator would accept. A warning says how.
  bool is_ranked = true;
  uint64_t flushes = 0;
  uint64_t compactions = 0;
  std::vector<std::string> warnings;
  std::vector<TrialSample> series;
};
BOOST_DESCRIBE_STRUCT(Measurement, (),
                      (write_amplification, peak_bytes, final_bytes, mean_runs, expiry_lag_ms,
                       expiry_lag_is_lower_bound, is_ranked, flushes, compactions, warnings,
                       series))

struct TrialSetting {
  engine::Options options;  // of the full-sized node
  // Each byte of the workload stands for this many.
  uint64_t scale = 1;
  Workload workload;

  // The most disk space that a trial can take, beside the workload's base.
  uint64_t space_needed() const;
};

// Receives the bytes and the writes of the workload that have been executed.
using TrialProgress = std::function<void(uint64_t bytes, uint64_t writes)>;

// Requires that `directory` does not exist.
Result<Measurement> run_trial(const TrialSetting& setting, std::shared_ptr<CompactionPolicy> policy,
                              const std::string& name, const std::string& directory,
                              const TrialProgress& progress);

}  // namespace kvhost::kvctl
