// Executes one admitted job and installs its result in one edit of the MANIFEST. Only a lossy drop
// takes several, and can fail between them; see lossy_drop.cpp.
//
// Threads:   any; several jobs at the same time.
// Lifetime:  borrows everything in Dependencies.
// Errors:    CANCELLED, CONFLICT or INVALID_ARGUMENT (the tree has changed and the job no longer
//            fits), NO_SPACE, IO_ERROR, CORRUPTION (an input is damaged, or in = out + dropped does
//            not hold). After an error the tree is as before and no output is left.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

#include "compaction/compaction_host.hpp"
#include "compaction/compaction_iterator.hpp"
#include "compaction/job_admission.hpp"
#include "compaction/job_control.hpp"
#include "compaction/merge_memory.hpp"
#include "compaction/output_writer.hpp"
#include "kvhost/compaction.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/file_system.hpp"
#include "sstable/input_blocks.hpp"
#include "version/table_cache.hpp"
#include "version/version_set.hpp"

namespace kvhost::engine {

// What a job came to.
struct JobResult {
  uint64_t bytes_read = 0;
  uint64_t bytes_written = 0;
  // Of tables that went without being read.
  uint64_t bytes_dropped = 0;
  CompactionCounts counts;
  std::size_t files_in = 0;
  std::size_t files_out = 0;
  // What a merge has written, and whether its inputs were being read from the cache.
  std::vector<uint64_t> tables;
  bool were_inputs_warm = false;
  // Why a lossy drop could not keep the newer records of a table.
  Status excess_loss;

  // Adds the figures of another step of the same job.
  void add(const JobResult& other);
};

class JobExecutor {
 public:
  struct Dependencies {
    FileSystem& files;
    VersionSet& versions;
    TableCache& tables;
    Clock& clock;
    CompactionHost& host;
  };
  struct Settings {
    // The identity is not used.
    TableOptions table;
    uint64_t target_file_bytes = uint64_t{64} << 20;
    bool allow_lossy_drop = false;
    // A merge is not cut into smaller parts than this.
    uint64_t least_part_bytes = uint64_t{8} << 20;
    // A merge leaves this much free for the logs, which carry the deletes on a full disk.
    uint64_t min_free_bytes = 0;
    // See SplitRules::index_bytes.
    uint64_t max_index_bytes = UINT64_MAX;
    // The limit of the MergeMemory that all jobs share.
    uint64_t memory_bytes = kLeastMergeMemoryBytes;
  };

  JobExecutor(Settings settings, Dependencies dependencies)
      : settings_(settings), dependencies_(dependencies) {}

  // `policy_name` is kept with the job's policy_state. A large merge uses up to `threads`.
  Result<JobResult> run(const Job& job, const std::string& policy_name, JobControl& control,
                        std::size_t threads = 1);
  // Runs a job of SpaceReclaimer, which has already checked that the output fits.
  Result<JobResult> reclaim(const Job& job, JobControl& control) {
    return merge(job, {}, control, {.is_reclaiming = true});
  }
  // Runs a job of key_rewrites().
  Result<JobResult> rewrite(const Job& job, JobControl& control) {
    return merge_and_warm_up(job, {}, control, {.keeps_age = true});
  }

 private:
  struct LossyPlan {
    std::vector<uint64_t> runs;  // their ids, the oldest first
    std::unordered_set<uint64_t> inputs;
    SequenceNumber below = 0;
  };
  struct MergeMode {
    std::size_t threads = 1;
    bool is_reclaiming = false;
    const LossyPlan* lossy = nullptr;
    bool keeps_age = false;
  };

  AdmissionRules rules() const;
  Result<LossyPlan> plan_lossy_drop(const Job& job) const;
  Result<JobResult> drop_oldest(const Job& job, const std::string& policy_name,
                                JobControl& control);
  Result<JobResult> merge(const Job& job, const std::string& policy_name, JobControl& control,
                          const MergeMode& mode);
  Result<JobResult> merge_and_warm_up(const Job& job, const std::string& policy_name,
                                      JobControl& control, const MergeMode& mode);
  Result<JobResult> change_metadata(const Job& job, const std::string& policy_name);
  Status check_space(uint64_t kept_free) const;
  struct Installed {
    Status status;
    bool was_tried = false;  // an edit went to the MANIFEST
  };
  Installed install(const Job& job, const std::string& policy_name,
                    const std::vector<FileMetadata>& outputs);

  const Settings settings_;
  const Dependencies dependencies_;
  MergeMemory memory_{settings_.memory_bytes};
  // Space that running jobs are going to use, bytes.
  std::atomic<uint64_t> reserved_bytes_{0};
};

}  // namespace kvhost::engine
