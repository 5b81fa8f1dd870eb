// Frees space on a full disk, whatever the policy plans. A merge needs free space for all its
// inputs, and must include the SSTable that holds the deletes. This class instead picks one SSTable
// at a time to be rewritten in place without the records that NewerData hides, which needs space
// only for the live part of that SSTable.
//
// Threads:   one.
// Lifetime:  borrows its dependencies.
// Errors:    none. An SSTable that cannot be read is not picked.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "compaction/job_executor.hpp"
#include "compaction/newer_data.hpp"

namespace kvhost::engine {

class SpaceReclaimer {
 public:
  explicit SpaceReclaimer(JobExecutor::Dependencies with) : with_(with) {}

  // Returns the next rewrite, if the disk is or has just been full. Requires that no job runs.
  // It reads samples of the SSTables, and calls `is_closing` between them.
  std::optional<Job> plan(const std::function<bool()>& is_closing);

 private:
  void forget_outdated_shares(SequenceNumber oldest_reader);
  double garbage_share(const TableFile& file, const NewerData& newer);

  const JobExecutor::Dependencies with_;
  // The SSTables below this number existed while the disk was full. 0 means that none is left.
  uint64_t end_number_ = 0;
  // The estimated share of garbage in each SSTable, and what the estimates are based on.
  std::map<uint64_t, double> shares_;
  SequenceNumber sampled_sequence_ = 0;
  std::chrono::steady_clock::time_point sampled_at_;
};

}  // namespace kvhost::engine
