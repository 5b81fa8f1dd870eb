#include "compaction/expiry_samples.hpp"

#include <algorithm>
#include <utility>

#include "sstable/table_sample.hpp"

namespace kvhost::engine {

Result<ExpirySamples::Schedule> ExpirySamples::sample(const TableFile& file) {
  // With four records in a block, a share of a quarter then has a standard error of 3 points.
  constexpr uint64_t kBlocks = 64;
  KVHOST_TRY_ASSIGN(const TableReader* const table, tables_.reader(file));
  std::vector<uint64_t> expiries;
  KVHOST_TRY(sample_records(*table, kBlocks, [&expiries](const Record& record, double) {
    expiries.push_back(record.expires_at_ms == 0 ? UINT64_MAX : record.expires_at_ms);
  }));
  std::ranges::sort(expiries);
  Schedule schedule;
  for (uint64_t step = 1; step <= kSteps && expiries.size() >= kSteps; ++step) {
    const uint64_t time_ms = expiries[expiries.size() * step / kSteps - 1];
    if (time_ms != UINT64_MAX) schedule.push_back(time_ms);
  }
  return schedule;
}

ExpirySamples::Estimates ExpirySamples::estimate(const Version& version, uint64_t now_ms) {
  constexpr int kTablesPerCall = 8;
  Estimates estimates;
  auto earlier = std::exchange(schedules_, {});
  int sampled = 0;
  version.for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    const FileMetadata& table = file->metadata();
    const bool is_all_expired =
        table.ttl_entries == table.entries && table.max_expires_at_ms <= now_ms;
    if (table.ttl_entries == 0 || table.min_expires_at_ms > now_ms || is_all_expired) return;
    if (auto known = earlier.extract(table.number)) {
      schedules_.insert(std::move(known));
    } else if (sampled++ < kTablesPerCall) {
      schedules_.emplace(table.number, sample(*file));
    } else {
      estimates.expired_bytes[table.number] = 0;
      estimates.is_complete = false;
      return;
    }
    const Result<Schedule>& schedule = schedules_.at(table.number);
    if (!schedule) return;
    const auto steps = std::ranges::upper_bound(*schedule, now_ms) - schedule->begin();
    estimates.expired_bytes[table.number] = table.bytes * static_cast<uint64_t>(steps) / kSteps;
  });
  return estimates;
}

}  // namespace kvhost::engine
