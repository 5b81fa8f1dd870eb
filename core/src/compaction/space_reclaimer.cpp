#include "compaction/space_reclaimer.hpp"

#include <algorithm>

#include "sstable/index_cursor.hpp"
#include "sstable/table_reader.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kSamplesPerTable = 32;
constexpr uint64_t kSampleBytes = 4096;
constexpr double kLeastGarbage = 1.0 / kSamplesPerTable;
// Such an SSTable ends the search. It is also worth a rewrite after writes have resumed, because
// they would soon fill the disk again.
constexpr double kMuchGarbage = 0.5;
// Records expire without any change of the tree.
constexpr std::chrono::seconds kLongestEstimate{30};

// Returns the share of garbage among the records from `key` on, by their sizes.
double sample_garbage(RecordIterator& records, const std::string& key, const NewerData& newer,
                      uint64_t now_ms) {
  uint64_t bytes = 0;
  uint64_t garbage = 0;
  records.seek(key, kMaxSequence);
  // The first record is its key's newest version, so a large one alone would be a biased sample.
  for (int count = 0; records.valid() && (count < 2 || bytes < kSampleBytes); ++count) {
    const Record& record = records.record();
    const uint64_t size = record.key.size() + record.value.size();
    const bool has_expired = record.expires_at_ms != 0 && record.expires_at_ms <= now_ms;
    bytes += size;
    if (has_expired || newer.hides(record)) garbage += size;
    records.next();
  }
  return bytes == 0 ? 0 : static_cast<double>(garbage) / static_cast<double>(bytes);
}

Job rewrite_of(const SortedRun& run, const TableFile& file) {
  Job job;
  job.inputs = {file.number()};
  job.target_level = run.level();
  job.target_run = run.id();
  job.reason = "freeing space on a full disk";
  return job;
}

}  // namespace

void SpaceReclaimer::forget_outdated_shares(SequenceNumber oldest_reader) {
  const SequenceNumber sequence = std::min(oldest_reader, with_.versions.state().last_sequence);
  const auto now = std::chrono::steady_clock::now();
  if (std::exchange(sampled_sequence_, sequence) != sequence) {
    shares_.clear();
  } else if (now - sampled_at_ >= kLongestEstimate) {
    with_.versions.current()->for_each_file([this](const SortedRun&, const TableFilePtr& file) {
      if (file->metadata().ttl_entries != 0) shares_.erase(file->number());
    });
    sampled_at_ = now;
  }
}

double SpaceReclaimer::garbage_share(const TableFile& file, const NewerData& newer) {
  const auto [known, is_new] = shares_.try_emplace(file.number(), 0);
  if (!is_new || file.metadata().entries == 0) return known->second;
  const Result<const TableReader*> table = with_.tables.reader(file);
  if (!table) return 0;
  const auto records = (*table)->iterator({.fill_cache = false});
  const uint64_t now_ms = with_.host.durable_log_time_ms();
  std::optional<std::string> last_key;
  double last_share = 0;
  double sum = 0;
  for (uint64_t i = 0; i < kSamplesPerTable; ++i) {
    const auto key = (*table)->index().key_at(file.metadata().bytes * i / kSamplesPerTable);
    if (!key) return 0;
    if (std::exchange(last_key, *key) != *key)
      last_share = sample_garbage(*records, *key, newer, now_ms);
    if (!records->status()) return 0;
    sum += last_share;
  }
  return known->second = sum / kSamplesPerTable;
}

std::optional<Job> SpaceReclaimer::plan(const std::function<bool()>& is_closing) {
  const bool is_full = with_.host.is_disk_full();
  if ((!is_full && end_number_ == 0) || !with_.versions.status()) return std::nullopt;
  const VersionPtr version = with_.versions.current();
  const NewerData newer{*version, with_.tables, oldest_reader_of(with_.host)};
  forget_outdated_shares(newer.oldest_reader);
  const auto free =
      static_cast<double>(with_.files.free_bytes(with_.versions.directory()).value_or(uint64_t{0}));
  std::optional<Job> best;
  double best_share = is_full ? kLeastGarbage : kMuchGarbage;
  version->for_each_file([&](const SortedRun& run, const TableFilePtr& file) {
    if (is_full) end_number_ = std::max(end_number_, file->number() + 1);
    if ((best && best_share >= kMuchGarbage) || file->number() >= end_number_ || is_closing())
      return;
    const double share = garbage_share(*file, newer);
    const double needed = static_cast<double>(file->metadata().bytes) * (1 - share + kLeastGarbage);
    if (share < best_share || needed > free) return;
    best = rewrite_of(run, *file);
    best_share = share;
  });
  if (best) {
    // If the rewrite fails, the other SSTables get their turn.
    shares_[best->inputs.front()] = 0;
  } else if (!is_full) {
    end_number_ = 0;
    shares_.clear();
  }
  return best;
}

}  // namespace kvhost::engine
