// Leveled compaction as a pure decision: level 0 takes the flushes, every level below is one sorted
// run, each `fanout` times larger than the one above. The engine's fallback and the plugin
// `leveled` are both this header.
//
// It accepts any legal tree, also one that another policy has left: several runs in a level are
// folded into one first, levels with any label are drained downwards.
//
// Threads:   as CompactionPolicy; the object keeps no state between calls.
// Source:    levels whose targets follow the size of the last one: "dynamic leveled compaction" of
//            RocksDB (Dong et al., CIDR 2017); the file with the least overlap first: LevelDB and
//            HyperLevelDB; merging within level 0 when the level below is busy: RocksDB.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/compaction.hpp"
#include "kvhost/policy/burst.hpp"
#include "kvhost/policy/early_merge.hpp"
#include "kvhost/policy/expiry.hpp"
#include "kvhost/policy/plan_builder.hpp"
#include "kvhost/policy/range_merge.hpp"
#include "kvhost/policy/run_sizes.hpp"
#include "kvhost/policy/selection.hpp"
#include "kvhost/policy/small_files.hpp"
#include "kvhost/policy/upkeep.hpp"

namespace kvhost {

struct LeveledOptions {
  // Runs of level 0 that start a merge into the level below.
  uint32_t level0_trigger = 4;
  // The largest size of the first level below level 0, bytes.
  uint64_t level_base_bytes = uint64_t{256} << 20;
  // How many times larger each level is than the one above.
  uint32_t fanout = 10;
  // Outputs are cut at about this size, bytes.
  uint64_t target_file_bytes = uint64_t{64} << 20;
  // An output is cut where it would overlap more than this in the level below, bytes; 0 = ten
  // files.
  uint64_t max_overlap_bytes = 0;
  // The label of the last level of a tree that has none deeper.
  uint32_t bottom_level = 6;
  // A file is rewritten when this share of it is known to be garbage, percent.
  uint32_t garbage_percent = 50;
  // How long an expired value may stay on the disk until a file is rewritten for it.
  uint64_t expiry_lag_ms = policy::kDefaultExpiryLagMs;
  // Level 0 may hold what writers bring within this time, seconds, up to what lies below; 0 = never
  // more than its trigger.
  uint32_t burst_seconds = 30;
  // Of the tables in the last level. With a codec, tables are rewritten instead of moved there.
  Codec last_level_codec = Codec::kDefault;
};

namespace leveled_detail {

// The runs of one label.
struct Level {
  uint32_t label = 0;
  std::size_t first_run = 0;
  std::size_t end_run = 0;
  uint64_t bytes = 0;
  uint64_t target_bytes = UINT64_MAX;

  std::size_t runs() const { return end_run - first_run; }
};

}  // namespace leveled_detail

// One call of plan() or pressure().
class LeveledRound {
 public:
  LeveledRound(const LeveledOptions& options, const TreeView& tree)
      : options_(options), tree_(tree), plan_(tree) {
    find_levels();
    set_targets();
  }

  Plan plan(std::span<const TreeEvent> events) {
    for (const TreeEvent& event : events) {
      if (event.type == TreeEventType::kManual) plan_manual(event.start, event.end);
    }
    policy::drop_expired(plan_);
    plan_by_score();
    policy::rewrite_expired(plan_, {.lag_ms = options_.expiry_lag_ms});
    rewrite_garbage();
    merge_where_it_pays();
    policy::merge_if_mostly_deleted(plan_, options_.target_file_bytes);
    policy::merge_small_files(plan_, options_.target_file_bytes);
    return plan_.take();
  }

  Pressure pressure() const {
    Pressure result;
    double worst = level0_score();
    if (worst >= 1) {
      const Level* below = find_level(level0_target());
      result.pending_bytes = level0_bytes() + (below == nullptr ? 0 : below->bytes);
    }
    for (const Level& level : levels_) {
      if (level.label == 0) continue;
      worst = std::max(worst, score(level));
      // A byte that is pushed down is written together with what it overlaps there.
      if (level.bytes > level.target_bytes) {
        result.pending_bytes += (level.bytes - level.target_bytes) * (options_.fanout / 2 + 1);
      }
      if (level.runs() > 1) result.pending_bytes += level.bytes;
    }
    result.urgency = static_cast<uint64_t>(std::clamp((worst - 1) * 250.0, 0.0, 1000.0));
    return result;
  }

 private:
  // The base level holds up to a fifth of the next one. More would save writes and cost space.
  static constexpr uint64_t kBaseShare = 5;
  // A level of more than this many times level_base_bytes is too large for one merge.
  static constexpr uint64_t kWholeMergeBases = 4;

  using Level = leveled_detail::Level;
  using Selection = policy::Selection;

  // ---- The shape of the tree.

  void find_levels() {
    for (std::size_t i = 0; i < tree_.runs.size(); ++i) {
      const RunView& run = tree_.runs[i];
      if (levels_.empty() || levels_.back().label != run.level) {
        levels_.push_back({run.level, i, i, 0, UINT64_MAX});
      }
      levels_.back().end_run = i + 1;
      levels_.back().bytes += run.bytes;
    }
  }

  // From the last level up: each target is a fanout-th of the one below, down to the first that
  // fits level_base_bytes, the base level. What stands above that is on its way out.
  void set_targets() {
    bottom_ = std::max(options_.bottom_level, levels_.empty() ? 0u : levels_.back().label);
    base_ = bottom_;
    const Level* last = find_level(bottom_);
    uint64_t target = last == nullptr ? 0 : last->bytes;
    for (const Level& level : levels_) {
      if (level.label != 0) target = std::max(target, level.bytes);
    }
    const uint32_t fanout = std::max(options_.fanout, 2u);
    while (base_ > 1 && target > options_.level_base_bytes) {
      --base_;
      target = std::max<uint64_t>(target / fanout, 1);
      if (Level* level = find_level(base_)) level->target_bytes = target;
    }
    for (Level& level : levels_) {
      if (level.label != 0 && level.label < base_) level.target_bytes = 0;
    }
    // A base level that is smaller than what level 0 brings at once would be written for nothing.
    base_target_ = target;
    if (const Level* next = below_base()) {
      base_target_ = std::max(target, next->bytes / kBaseShare);
      if (Level* level = find_level(base_)) level->target_bytes = base_target_;
    }
  }

  Level* find_level(uint32_t label) {
    const auto at = std::find_if(levels_.begin(), levels_.end(),
                                 [label](const Level& level) { return level.label == label; });
    return at == levels_.end() ? nullptr : &*at;
  }
  const Level* find_level(uint32_t label) const {
    return const_cast<LeveledRound*>(this)->find_level(label);
  }
  // The first level under the base level that holds something; null when that is the last one.
  const Level* below_base() const {
    const auto at = std::find_if(levels_.begin(), levels_.end(),
                                 [this](const Level& level) { return level.label > base_; });
    return at == levels_.end() ? nullptr : &*at;
  }
  // The label that data of `level` moves to: the next level that holds something, but no deeper
  // than the base level, or one below.
  uint32_t label_below(const Level& level) const {
    const std::size_t next = static_cast<std::size_t>(&level - levels_.data()) + 1;
    uint32_t label = level.label < base_ ? base_ : level.label + 1;
    if (next < levels_.size()) label = std::min(label, levels_[next].label);
    return label;
  }
  std::size_t level0_end() const {
    return levels_.empty() || levels_[0].label != 0 ? 0 : levels_[0].end_run;
  }
  uint64_t level0_bytes() const { return level0_end() == 0 ? 0 : levels_[0].bytes; }
  // The base level, as a rule. What that could not keep goes on to the next one in the same merge,
  // with all that is there: its bytes are written once and not twice.
  uint32_t level0_target() const {
    const uint32_t label = level0_end() == 0 ? base_ : label_below(levels_[0]);
    // A merge holds its inputs and its outputs until it ends, so a large level is only rewritten
    // file by file. Level 0 then becomes a new level above it.
    const Level* const first = find_level(label);
    if (first != nullptr && is_large(first->bytes) && label > 1) return label - 1;
    const Level* const next = below_base();
    if (label != base_ || next == nullptr) return label;
    const Level* const base = find_level(base_);
    const uint64_t upper = level0_bytes() + (base == nullptr ? 0 : base->bytes);
    const bool has_space = tree_.free_bytes / 2 >= upper + next->bytes;
    if (upper <= base_target_ || !has_space) return label;
    if (!is_large(next->bytes)) return next->label;
    return base == nullptr ? next->label - 1 : label;
  }
  bool is_large(uint64_t bytes) const {
    return bytes > kWholeMergeBases * options_.level_base_bytes;
  }

  // Writes pour in, and level 0 may pile up for a while: see burst.hpp. Reads look into each of its
  // runs, so their number is limited, too.
  bool is_burst() const {
    return level0_end() < 2 * burst_width() &&
           level0_bytes() < policy::burst_bytes(tree_, level0_bytes(), options_.burst_seconds);
  }
  // Runs of like size that become one of them meanwhile.
  std::size_t burst_width() const { return 2 * std::size_t{std::max(options_.level0_trigger, 1u)}; }

  double level0_score() const {
    if (is_burst()) {
      return static_cast<double>(level0_end()) / static_cast<double>(burst_width());
    }
    const double by_runs =
        static_cast<double>(level0_end()) / std::max(options_.level0_trigger, 1u);
    const double by_bytes =
        static_cast<double>(level0_bytes()) / static_cast<double>(options_.level_base_bytes + 1);
    return std::max(by_runs, by_bytes);
  }
  double score(const Level& level) const {
    if (level.target_bytes == UINT64_MAX || level.bytes == 0) return 0;
    if (level.target_bytes == 0) return 2;
    return static_cast<double>(level.bytes) / static_cast<double>(level.target_bytes);
  }

  // ---- Choosing files.

  uint64_t overlap_limit() const {
    return options_.max_overlap_bytes != 0 ? options_.max_overlap_bytes
                                           : options_.target_file_bytes * 10;
  }

  // False when a job of this plan is in the way.
  bool emit(JobType type, const Selection& selection, uint32_t label, uint64_t run, double priority,
            std::string reason) {
    Job job;
    job.type = type;
    job.target_level = label;
    job.target_run = run;
    if (type == JobType::kMerge) {
      job.split_file_bytes = options_.target_file_bytes;
      job.split_overlap_bytes = label == 0 ? 0 : overlap_limit();
    }
    job.priority = static_cast<uint32_t>(std::clamp(priority * 100.0, 0.0, 1e6));
    job.reason = std::move(reason);
    if (type == JobType::kMerge && label >= bottom_) job.codec = options_.last_level_codec;
    return plan_.add(std::move(job), selection);
  }

  // Brings a selection from runs above into the level `label`, together with what it overlaps from
  // run `first_below` on. Nothing but a new label when nothing overlaps.
  bool push_down(Selection selection, std::size_t first_below, uint32_t label, double priority,
                 const std::string& reason, bool may_move = true) {
    const Level* target = find_level(label);
    const std::size_t upper_files = selection.files.size();
    if (target != nullptr && !plan_.gather(first_below, target->end_run, selection)) return false;
    const uint64_t run = target == nullptr ? 0 : tree_.runs[target->end_run - 1].id;
    const bool recompresses = label >= bottom_ && options_.last_level_codec != Codec::kDefault;
    const bool moves = may_move && !recompresses && selection.files.size() == upper_files &&
                       selection.is_disjoint();
    return emit(moves ? JobType::kMove : JobType::kMerge, selection, label, run, priority, reason);
  }

  // ---- What there is to do.

  void plan_by_score() {
    std::vector<std::pair<double, const Level*>> order;
    for (const Level& level : levels_) {
      double value = level.label == 0 ? level0_score() : score(level);
      if (level.label != 0 && level.runs() > 1) value = 1.0 + static_cast<double>(level.runs());
      if (value >= 1) order.emplace_back(value, &level);
    }
    std::stable_sort(order.begin(), order.end(),
                     [](const auto& a, const auto& b) { return a.first > b.first; });
    for (const auto& [value, level] : order) {
      if (!plan_.has_room()) return;
      if (level->label == 0) {
        plan_level0(value);
      } else if (level->runs() > 1) {
        fold_runs(*level, value);
      } else {
        plan_level(*level, value);
      }
    }
  }

  void plan_level0(double value) {
    if (is_burst()) return gather_flushes(value);
    Selection all;
    bool idle = true;
    for (std::size_t i = 0; i < level0_end(); ++i) {
      for (const FileView& file : tree_.runs[i].files) {
        idle = idle && !plan_.is_taken(file);
        all.add(file, i);
      }
    }
    if (idle && push_down(all, level0_end(), level0_target(), value,
                          "level 0 has " + std::to_string(level0_end()) + " runs")) {
      return;
    }
    merge_within_level0(value);
  }

  void gather_flushes(double value) {
    const auto alike = policy::like_sized(plan_, {0, level0_end()}, burst_width(), 100);
    if (alike.runs() == 0) return;
    emit(JobType::kMerge, plan_.whole_runs(alike.first, alike.end), 0, 0, value,
         "write burst: " + std::to_string(alike.runs()) + " runs of similar size");
  }

  // The level below is busy: fewer, larger runs keep reads fast meanwhile. A run much larger than
  // those above it is left alone, or it would be written again each time.
  void merge_within_level0(double value) {
    if (level0_end() < 2 * std::size_t{options_.level0_trigger}) return;
    Selection newest;
    std::size_t runs = 0;
    for (; runs < level0_end(); ++runs) {
      const RunView& run = tree_.runs[runs];
      const bool idle = plan_.is_idle(runs);
      const uint64_t limit = 4 * std::max(newest.bytes, tree_.memtable_bytes);
      if (!idle || (runs > 0 && run.bytes > limit)) break;
      for (const FileView& file : run.files) newest.add(file, runs);
    }
    if (runs < std::max(options_.level0_trigger, 2u)) return;
    emit(JobType::kMerge, newest, 0, 0, value,
         "level 0 is growing while the level below is being compacted");
  }

  // Several runs under one label, as tiered policies make them: each group of files that overlap
  // becomes part of the oldest run.
  void fold_runs(const Level& level, double value) {
    const uint64_t oldest = tree_.runs[level.end_run - 1].id;
    for (std::size_t i = level.first_run; i + 1 < level.end_run; ++i) {
      for (const FileView& file : tree_.runs[i].files) {
        if (!plan_.has_room()) return;
        if (plan_.is_taken(file)) continue;
        Selection group;
        group.add(file, i);
        if (!plan_.gather(level.first_run, level.end_run, group)) continue;
        const bool alone = group.files.size() == 1;
        emit(alone ? JobType::kMove : JobType::kMerge, group, level.label, oldest, value,
             "level " + std::to_string(level.label) + " has " + std::to_string(level.runs()) +
                 " runs");
      }
    }
  }

  // The level is too large: its files go down, the cheapest first, until it would fit.
  void plan_level(const Level& level, double value) {
    const RunView& run = tree_.runs[level.first_run];
    const uint32_t label = label_below(level);
    std::vector<std::pair<double, const FileView*>> order;
    uint64_t leaving = 0;
    for (const FileView& file : run.files) {
      if (plan_.is_taken(file)) {
        leaving += file.bytes;
      } else {
        order.emplace_back(cost_of_pushing(level, label, file), &file);
      }
    }
    std::stable_sort(order.begin(), order.end(),
                     [](const auto& a, const auto& b) { return a.first < b.first; });
    for (const auto& [cost, file] : order) {
      if (!plan_.has_room() || level.bytes - leaving <= level.target_bytes) return;
      Selection one;
      one.add(*file, level.first_run);
      const Level& last = take_along(level, one);
      if (push_down(std::move(one), last.end_run, label_below(last), value,
                    "level " + std::to_string(level.label) + " exceeds its target size")) {
        leaving += file->bytes;
      }
    }
  }

  // A level that is too large itself would only pass on what it receives. So while the job stays
  // small, it takes that level's overlap along, and goes further down. Returns the last such level.
  const Level& take_along(const Level& from, Selection& selection) const {
    const Level* last = &from;
    for (; last + 2 < levels_.data() + levels_.size(); ++last) {
      const Level& next = last[1];
      if (next.runs() > 1 || next.bytes <= next.target_bytes) break;
      Selection wider = selection;
      if (!plan_.gather(next.first_run, next.end_run, wider)) break;
      Selection whole = wider;
      if (!plan_.gather(next.end_run, last[2].end_run, whole) || is_large(whole.bytes / 2)) break;
      selection = std::move(wider);
    }
    return *last;
  }

  // Bytes rewritten per byte that goes down; garbage makes a file cheaper.
  double cost_of_pushing(const Level& level, uint32_t label, const FileView& file) const {
    const Level* target = find_level(label);
    uint64_t overlap = 0;
    for (std::size_t i = level.end_run; target != nullptr && i < target->end_run; ++i) {
      overlap += plan_.overlap_bytes(file, i);
    }
    const double bytes = static_cast<double>(file.bytes) + 1;
    const double garbage = static_cast<double>(file.estimated_garbage_bytes) / bytes;
    return static_cast<double>(overlap) / (bytes * (1 + 4 * garbage));
  }

  void rewrite_garbage() {
    for (const Level& level : levels_) {
      if (level.label == 0) merge_level0_garbage(level);
      if (level.label == 0 || level.runs() > 1) continue;
      const RunView& run = tree_.runs[level.first_run];
      for (const FileView& file : run.files) {
        if (!plan_.has_room()) return;
        if (plan_.is_taken(file) ||
            !policy::is_mostly_garbage(tree_, file, options_.garbage_percent)) {
          continue;
        }
        Selection one;
        one.add(file, level.first_run);
        if (plan_.is_bottommost(level.first_run, file)) {
          emit(JobType::kMerge, one, level.label, run.id, 0.5,
               "the file holds mostly obsolete records");
        } else {
          push_down(std::move(one), level.end_run, label_below(level), 0.5,
                    "the file holds mostly obsolete records",
                    /*may_move=*/false);
        }
      }
    }
  }

  // A flush leaves obsolete records behind only for a snapshot or the history's floor.
  void merge_level0_garbage(const Level& level) {
    if (tree_.snapshots.empty() || level0_score() >= 1) return;
    Selection all = plan_.whole_runs(level.first_run, level.end_run);
    const auto is_obsolete = [this](const FileView* file) {
      return policy::is_mostly_garbage(tree_, *file, options_.garbage_percent);
    };
    if (std::none_of(all.files.begin(), all.files.end(), is_obsolete)) return;
    push_down(std::move(all), level.end_run, label_below(level), 0.5,
              "level 0 holds mostly obsolete records", /*may_move=*/false);
  }

  // No level is full, but reads look into several runs, or tombstones hide much: see
  // early_merge.hpp.
  void merge_where_it_pays() {
    // What level 0 waits for is not kept busy.
    if (level0_score() >= 1) return;
    for (const Level& level : levels_) {
      if (level.label == 0) {
        merge_if_it_pays(level, plan_.whole_runs(level.first_run, level.end_run));
        continue;
      }
      if (level.runs() > 1) continue;
      for (const FileView& file : tree_.runs[level.first_run].files) {
        if (!plan_.has_room()) return;
        Selection one;
        one.add(file, level.first_run);
        merge_if_it_pays(level, std::move(one));
      }
    }
  }

  void merge_if_it_pays(const Level& level, Selection upper) {
    const uint64_t paid = policy::paid_by_reads(upper);
    const bool has_tombstones =
        std::any_of(upper.files.begin(), upper.files.end(),
                    [](const FileView* file) { return file->tombstones > 0; });
    if (paid < upper.bytes && !has_tombstones) return;
    uint32_t label = label_below(level);
    const Level* target = find_level(label);
    // One run in an empty level is still one run: what counts is the next level that is not empty.
    const std::size_t next = static_cast<std::size_t>(&level - levels_.data()) + 1;
    if (target == nullptr && upper.newest_run == upper.oldest_run && next < levels_.size()) {
      target = &levels_[next];
      label = target->label;
    }
    Selection merged = upper;
    if (target != nullptr && !plan_.gather(level.end_run, target->end_run, merged)) return;
    if (merged.newest_run == merged.oldest_run) return;
    const uint64_t hidden = policy::hidden_bytes(tree_, upper, merged);
    if (paid + hidden * 100 / std::max(options_.garbage_percent, 1u) < merged.bytes) return;
    push_down(std::move(upper), level.end_run, label, 0.4,
              paid > hidden ? "many reads search this file without finding their key"
                            : "tombstones cover a lot of older data");
  }

  // One step of merging [start, end) down: the newest level that holds some of it goes into the
  // next one. When one run holds it all, files with garbage are rewritten in place.
  void plan_manual(std::string_view start, std::string_view end) {
    std::vector<const Level*> holders;
    for (const Level& level : levels_) {
      for (std::size_t i = level.first_run; i < level.end_run; ++i) {
        if (policy::holds(tree_.runs[i], start, end) &&
            (holders.empty() || holders.back() != &level))
          holders.push_back(&level);
      }
    }
    if (holders.empty() || !plan_.has_room()) return;
    const Level& newest = *holders.front();
    if (holders.size() == 1 && newest.label != 0 && newest.runs() == 1) {
      return policy::clean_range(plan_, newest.first_run, start, end);
    }
    uint32_t label = holders.size() > 1 ? holders[1]->label : newest.label;
    if (label == 0) label = level0_target();
    Selection selection;
    for (std::size_t i = newest.first_run; i < newest.end_run; ++i) {
      for (const FileView& file : tree_.runs[i].files) {
        if (!policy::reaches(file, start, end)) continue;
        if (plan_.is_taken(file)) return;
        selection.add(file, i);
      }
    }
    if (!plan_.gather(newest.first_run, newest.end_run, selection)) return;
    const std::size_t below = label == newest.label ? newest.first_run : newest.end_run;
    push_down(std::move(selection), below, label, 5, "manual compaction", /*may_move=*/false);
  }

  const LeveledOptions& options_;
  const TreeView& tree_;
  std::vector<Level> levels_;
  uint32_t bottom_ = 0;
  uint32_t base_ = 0;
  uint64_t base_target_ = 0;
  policy::PlanBuilder plan_;
};

class LeveledPolicy : public CompactionPolicy {
 public:
  LeveledPolicy() = default;
  explicit LeveledPolicy(LeveledOptions options) : options_(options) {}

  const LeveledOptions& options() const { return options_; }

  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent> events,
                    Deadline /*deadline*/) override {
    return LeveledRound(options_, tree).plan(events);
  }
  Pressure pressure(const TreeView& tree) override {
    return LeveledRound(options_, tree).pressure();
  }

 private:
  LeveledOptions options_;
};

}  // namespace kvhost
