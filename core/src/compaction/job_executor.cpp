#include "compaction/job_executor.hpp"

#include <algorithm>
#include <list>
#include <map>
#include <utility>

#include "base/assert.hpp"
#include "compaction/cache_warmth.hpp"
#include "compaction/input_merge.hpp"
#include "compaction/lossy_cut.hpp"
#include "compaction/merge_part.hpp"
#include "kvhost/size_text.hpp"
#include "version/run_iterator.hpp"

namespace kvhost::engine {
namespace {

constexpr uint32_t kMaxBitsPerKey = 32;

Codec stored_codec(kvhost::Codec asked, Codec by_default) {
  switch (asked) {
    case kvhost::Codec::kNone:
      return Codec::kNone;
    case kvhost::Codec::kLz4:
      return Codec::kLz4;
    case kvhost::Codec::kZstd:
      return Codec::kZstd;
    case kvhost::Codec::kDefault:
      break;
  }
  return by_default;
}

TableOptions table_options(const Job& job, TableOptions options) {
  options.codec = stored_codec(job.codec, options.codec);
  if (job.bits_per_key != 0) {
    options.filter_bits_per_key = std::min(job.bits_per_key, kMaxBitsPerKey);
  }
  return options;
}

uint64_t total_bytes(const JobPlacement& placement) {
  uint64_t bytes = 0;
  for (const TableFilePtr& file : placement.files) bytes += file->metadata().bytes;
  return bytes;
}

Status unbalanced(const std::string& what, uint64_t expected, uint64_t found) {
  return {StatusCode::CORRUPTION,
          "a compaction failed its consistency check and its output was discarded: " + what +
              ": expected " + std::to_string(expected) + ", found " + std::to_string(found)};
}

// Every record of the inputs is in an output or was dropped for a reason.
Status check_books(const JobPlacement& placement, const CompactionCounts& counts,
                   const std::vector<FileMetadata>& outputs) {
  uint64_t entries_in = 0;
  uint64_t hash_in = 0;
  for (const TableFilePtr& file : placement.files) {
    entries_in += file->metadata().entries;
    hash_in += file->metadata().entries_hash;
  }
  uint64_t entries_out = 0;
  uint64_t hash_out = 0;
  for (const FileMetadata& table : outputs) {
    entries_out += table.entries;
    hash_out += table.entries_hash;
  }
  if (counts.entries_in != entries_in) {
    return unbalanced("records read from the inputs", entries_in, counts.entries_in);
  }
  if (entries_out + counts.dropped() != entries_in) {
    return unbalanced("records written or dropped", entries_in, entries_out + counts.dropped());
  }
  const uint64_t accounted = hash_out + counts.hash_removed - counts.hash_added;
  if (accounted != hash_in) return unbalanced("sum of the records' hashes", hash_in, accounted);
  return {};
}

// The range tombstones of the inputs, gathered so that they live as long as this does.
class InputTombstones {
 public:
  static Result<std::unique_ptr<InputTombstones>> read(const JobPlacement& placement,
                                                       TableCache& tables) {
    std::vector<RangeTombstone> all;
    for (const TableFilePtr& file : placement.files) {
      if (file->metadata().range_deletes == 0) continue;
      KVHOST_TRY_ASSIGN(const TableReader* reader, tables.reader(*file));
      const auto some = reader->range_tombstones()->tombstones();
      all.insert(all.end(), some.begin(), some.end());
    }
    return std::unique_ptr<InputTombstones>(new InputTombstones(all));
  }
  const FragmentedRangeTombstones& all() const { return all_; }

 private:
  // The keys are borrowed from the readers, which the placement's files keep.
  explicit InputTombstones(std::span<const RangeTombstone> tombstones) : all_(tombstones) {}

  const FragmentedRangeTombstones all_;
};

using FilesByRun = std::map<std::size_t, std::vector<TableFilePtr>>;

// Files of one run follow each other, so they make one source.
FilesByRun files_by_run(const JobPlacement& placement) {
  FilesByRun by_run;
  for (std::size_t i = 0; i < placement.files.size(); ++i) {
    if (placement.files[i]->metadata().entries == 0) continue;
    by_run[placement.inputs[i].run].push_back(placement.files[i]);
  }
  for (auto& [run, files] : by_run) {
    std::sort(files.begin(), files.end(), [](const TableFilePtr& a, const TableFilePtr& b) {
      return a->range().smallest < b->range().smallest;
    });
  }
  return by_run;
}

// The result borrows `by_run` and `tables`.
std::unique_ptr<RecordIterator> open_inputs(const FilesByRun& by_run, TableCache& tables,
                                            const PartBuffers& buffers,
                                            InputBlocks& blocks, BufferGate& gate) {
  const TableReadOptions options{.fill_cache = false,
                                 .readahead_bytes = buffers.readahead_bytes,
                                 .input_blocks = &blocks,
                                 .gate = &gate};
  std::vector<OpenRun> runs;
  for (const auto& run : by_run) {
    runs.emplace_back(
        [&run, &tables, options] { return make_files_iterator(run.second, tables, options); });
  }
  return merge_inputs(std::move(runs), buffers.large_value_bytes);
}

SortedRunPtr run_below(const Version& version, const JobPlacement& placement) {
  const std::size_t position = placement.first_older();
  return position < version.runs().size() ? version.runs()[position] : nullptr;
}

// Space that a job is going to use, until it ends.
class SpaceReservation {
 public:
  SpaceReservation(std::atomic<uint64_t>& total, uint64_t bytes) : total_(total), bytes_(bytes) {
    total_.fetch_add(bytes_);
  }
  ~SpaceReservation() { total_.fetch_sub(bytes_); }
  SpaceReservation(const SpaceReservation&) = delete;
  SpaceReservation& operator=(const SpaceReservation&) = delete;

 private:
  std::atomic<uint64_t>& total_;
  const uint64_t bytes_;
};

// The edit that replaces a placed job's inputs.
VersionEdit edit_of(const Version& base, const Job& job, const JobPlacement& placement,
                    uint64_t new_run, const std::vector<FileMetadata>& outputs) {
  KVHOST_INVARIANT(outputs.empty() || job.type == JobType::kMerge,
                   "a job other than a merge has written tables");
  VersionEdit edit;
  for (const TableFilePtr& file : placement.files) edit.removed_files.push_back(file->number());
  std::vector<FileMetadata> added = outputs;
  if (job.type == JobType::kMove) {
    for (const TableFilePtr& file : placement.files) added.push_back(file->metadata());
  }
  uint64_t run = job.target_run;
  if (!added.empty() && !placement.joins_run) {
    const bool is_last = placement.position == base.runs().size();
    run = new_run;
    edit.new_runs.push_back(
        {run, placement.level, is_last ? NewRun::kBack : base.runs()[placement.position]->id()});
  }
  for (FileMetadata& file : added) edit.added_files.push_back({run, std::move(file)});
  return edit;
}

}  // namespace

void JobResult::add(const JobResult& other) {
  bytes_read += other.bytes_read;
  bytes_written += other.bytes_written;
  bytes_dropped += other.bytes_dropped;
  counts.add(other.counts);
  files_in += other.files_in;
  files_out += other.files_out;
}

AdmissionRules JobExecutor::rules() const {
  return {dependencies_.host.durable_log_time_ms(), settings_.allow_lossy_drop};
}

Result<JobResult> JobExecutor::run(const Job& job, const std::string& policy_name,
                                   JobControl& control, std::size_t threads) {
  if (job.type == JobType::kDropOldestLossy) return drop_oldest(job, policy_name, control);
  if (job.type != JobType::kMerge) return change_metadata(job, policy_name);
  return merge_and_warm_up(job, policy_name, control, {.threads = threads});
}

Result<JobResult> JobExecutor::merge_and_warm_up(const Job& job, const std::string& policy_name,
                                                 JobControl& control, const MergeMode& mode) {
  Result<JobResult> result = merge(job, policy_name, control, mode);
  // Now that nobody needs the inputs any more, their blocks make room.
  if (result && result->were_inputs_warm) {
    warm_up(*dependencies_.versions.current(), result->tables, dependencies_.tables, control);
  }
  return result;
}

Result<JobResult> JobExecutor::change_metadata(const Job& job, const std::string& policy_name) {
  const VersionPtr version = dependencies_.versions.current();
  KVHOST_TRY_ASSIGN(const JobPlacement placement,
                    place_again(*version, retarget(*version, job), rules()));
  KVHOST_TRY(install(job, policy_name, {}).status);
  JobResult result;
  result.files_in = placement.files.size();
  result.files_out = job.type == JobType::kMove ? placement.files.size() : 0;
  for (const TableFilePtr& file : placement.files) {
    const uint64_t entries = file->metadata().entries;
    result.counts.entries_in += entries;
    if (job.type == JobType::kMove) {
      result.counts.entries_out += entries;
      continue;
    }
    result.bytes_dropped += file->metadata().bytes;
    if (job.type == JobType::kDropExpired) result.counts.dropped_expired += entries;
    if (job.type == JobType::kDropOldestLossy) result.counts.dropped_lossy += entries;
  }
  return result;
}

Result<JobResult> JobExecutor::merge(const Job& job, const std::string& policy_name,
                                     JobControl& control, const MergeMode& mode) {
  // Nothing can be installed, however good it is.
  KVHOST_TRY(dependencies_.versions.status());
  // The Version before the snapshots: what a later reader sees is newer than all of these tables.
  const VersionPtr version = dependencies_.versions.current();
  const SequenceNumber floor = dependencies_.host.history_floor();
  const std::vector<SequenceNumber> snapshots = dependencies_.host.live_snapshots();
  const AdmissionRules admission = rules();
  KVHOST_TRY_ASSIGN(const JobPlacement placement,
                    place_again(*version, retarget(*version, job), admission));
  const uint64_t bytes_in = total_bytes(placement);
  const SpaceReservation reservation(reserved_bytes_, bytes_in);
  // Only the store's own records are read and written, so neither a full disk nor a corrupt block
  // of the clients' records stops the drop.
  const bool is_carrying = mode.lossy != nullptr && mode.lossy->below == UINT64_MAX;
  // A lossy drop may use the space that is kept for the logs, because it gives back more.
  const uint64_t kept_free = mode.lossy != nullptr ? 0 : settings_.min_free_bytes;
  if (!mode.is_reclaiming && !is_carrying) KVHOST_TRY(check_space(kept_free));

  KVHOST_TRY_ASSIGN(const auto tombstones, InputTombstones::read(placement, dependencies_.tables));
  const OlderData older(*version, placement.first_older(), placement.numbers);
  const NewerData newer{*version, dependencies_.tables, oldest_reader_of(dependencies_.host)};
  std::optional<LossyCut> cut;
  if (mode.lossy != nullptr) {
    cut.emplace(LossyCut{*version, dependencies_.tables, mode.lossy->inputs, mode.lossy->below});
  }
  const FilesByRun by_run = files_by_run(placement);
  const PartBuffers buffers = memory_.buffers_for(by_run.size(), settings_.table.block_bytes);
  const std::size_t threads = std::min(mode.threads, memory_.most_parts(buffers));
  const auto most = std::clamp<std::size_t>(bytes_in / settings_.least_part_bytes, 1, threads);
  KVHOST_TRY_ASSIGN(auto borders, merge_borders(placement.files, dependencies_.tables, most));
  std::vector<KeyStretch> stretches = stretches_between(std::move(borders));
  if (is_carrying) stretches = {{first_store_key(), std::nullopt}};
  // A policy tells a table's age by this time, and neither dropping records nor another key makes it
  // younger.
  const uint64_t created_at_ms = cut || mode.keeps_age
                                     ? placement.files.front()->metadata().created_at_ms
                                     : dependencies_.clock.wall_ms();
  const OutputWriter::Target target{dependencies_.files, dependencies_.versions,
                                    table_options(job, settings_.table), created_at_ms,
                                    &control.output_bytes()};
  SplitRules splits = SplitRules::of_job(job, settings_.target_file_bytes);
  splits.index_bytes = settings_.max_index_bytes;
  std::list<InputBlocks> input_blocks;
  std::list<MergeShare> shares;
  std::vector<std::unique_ptr<MergePart>> parts;
  for (KeyStretch& stretch : stretches) {
    OutputWriter::Target own = target;
    own.table.input_blocks = &input_blocks.emplace_back();
    own.share = &shares.emplace_back(memory_, buffers);
    auto inputs =
        open_inputs(by_run, dependencies_.tables, buffers, input_blocks.back(), shares.back());
    parts.push_back(std::make_unique<MergePart>(
        std::move(stretch),
        CompactionIterator::Inputs{std::move(inputs), tombstones->all(), snapshots,
                                   admission.now_ms, older, floor,
                                   mode.is_reclaiming ? &newer : nullptr, cut ? &*cut : nullptr},
        own, OutputSplitter(splits, run_below(*version, placement))));
  }
  KVHOST_TRY(run_together(parts, [&control] { return control.at_block_border(); }));

  JobResult result;
  std::vector<FileMetadata> outputs;
  for (const auto& part : parts) {
    result.counts.add(part->counts());
    result.bytes_written += part->bytes_written();
    outputs.insert(outputs.end(), part->tables().begin(), part->tables().end());
  }
  if (is_carrying) {
    const uint64_t unread = placement.files.front()->metadata().entries - result.counts.entries_in;
    result.counts.entries_in += unread;
    result.counts.dropped_lossy += unread;
  } else {
    KVHOST_TRY(check_books(placement, result.counts, outputs));
  }
  result.were_inputs_warm = is_any_warm(placement.files);
  for (const FileMetadata& table : outputs) result.tables.push_back(table.number);
  const Installed installed = install(job, policy_name, outputs);
  control.output_bytes() = 0;
  // After a failed write the MANIFEST may or may not name them: then they stay until it is whole.
  const bool is_doubtful = installed.was_tried && !dependencies_.versions.status().is_ok();
  if (installed.status.is_ok() || is_doubtful) {
    for (const auto& part : parts) part->keep();
  }
  KVHOST_TRY(installed.status);
  result.bytes_read = bytes_in;
  result.files_in = placement.files.size();
  result.files_out = outputs.size();
  return result;
}

Status JobExecutor::check_space(uint64_t kept_free) const {
  const uint64_t reserved = reserved_bytes_.load() + kept_free;
  KVHOST_TRY_ASSIGN(const uint64_t free,
                    dependencies_.files.free_bytes(dependencies_.versions.directory()));
  if (free >= reserved) return {};
  return {StatusCode::NO_SPACE,
          dependencies_.versions.directory() +
              ": not enough disk space to compact: the running compactions need " +
              rounded_size_text(reserved) + ", but only " + rounded_size_text(free) +
              " is free; the compaction will be retried when there is more space"};
}

JobExecutor::Installed JobExecutor::install(const Job& job, const std::string& policy_name,
                                            const std::vector<FileMetadata>& outputs) {
  const AdmissionRules admission = rules();
  const uint64_t new_run = dependencies_.versions.new_run_id();
  Installed installed;
  installed.status =
      dependencies_.versions
          .log_and_apply([&](const Version& base) -> Result<VersionEdit> {
            const Job fitting = retarget(base, job);
            KVHOST_TRY_ASSIGN(const JobPlacement placement, place_again(base, fitting, admission));
            VersionEdit edit = edit_of(base, fitting, placement, new_run, outputs);
            // What was dropped as expired must be so in a later life, too.
            edit.log_time_ms = admission.now_ms;
            if (!job.policy_state.empty()) {
              edit.policy_name = policy_name;
              edit.policy_state = job.policy_state;
            }
            installed.was_tried = true;
            return edit;
          })
          .status();
  return installed;
}

}  // namespace kvhost::engine
