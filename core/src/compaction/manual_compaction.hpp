// Follows one manual compaction until it has finished or cannot finish.
//
// Its goal covers only the records that existed when it was requested, so writes cannot keep it
// going: they lie in one run, and no table from before the request has records that a rewrite would
// remove. The policy gets the first try. If the policy stops short of the goal, or its jobs stop
// getting closer, the engine plans the rest. If that fails too, the request fails.
//
// Threads:   one at a time.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>

#include "format/record.hpp"
#include "kvhost/compaction.hpp"
#include "kvhost/policy/selection.hpp"
#include "version/version.hpp"

namespace kvhost::engine {

class ManualCompaction {
 public:
  // An empty `end` stands for no end.
  ManualCompaction(std::string start, std::string end, const Version& version);

  const std::string& start() const { return start_; }
  const std::string& end() const { return end_; }
  bool is_taken_over() const { return is_taken_over_; }

  // Measures the distance to the goal. Each round calls it before next().
  void look(const TreeView& tree);
  // Whether the goal is reached and the policy has had its turn. It must not be asked again then,
  // because it would merge the new writes too.
  bool has_reached_goal() const { return is_at_goal_ && has_started_job_; }
  // The engine's own plan for the rest.
  Plan plan(const TreeView& tree) const;

  struct Round {
    bool began_quiet = false;  // no job was running
    bool had_own_job = false;  // one of the request's jobs was running
    std::size_t admitted = 0;
  };
  enum class Next { kContinue, kTakeOver, kFinish, kFail };
  Next next(const Round& round);
  // The error for kFail.
  Status failure() const;

 private:
  // Less is closer to the goal.
  struct Remainder {
    std::size_t runs = 0;
    std::size_t old_tables = 0;

    auto operator<=>(const Remainder&) const = default;
  };

  // The tables that may hold records of the request.
  policy::Selection holders(const TreeView& tree) const;
  bool needs_rewrite(const TreeView& tree, const FileView& file) const;

  const std::string start_;
  const std::string end_;
  // The highest numbers in the tree at the time of the request.
  SequenceNumber last_sequence_ = 0;
  uint64_t last_table_ = 0;

  bool is_taken_over_ = false;
  bool is_at_goal_ = false;
  bool has_started_job_ = false;
  Remainder closest_{SIZE_MAX, SIZE_MAX};
  // Rounds that have started a job since closest_ last changed.
  uint32_t fruitless_rounds_ = 0;
  uint64_t busy_table_ = 0;
};

}  // namespace kvhost::engine
