#include "admin/recent_rates.hpp"

#include <boost/json.hpp>
#include <cmath>

#include "kvhost/assert.hpp"

namespace kvhost::host {
namespace {

constexpr uint64_t kRateIntervalNs = 1'000'000'000;
constexpr uint64_t kRateWindowNs = 300 * kRateIntervalNs;

// Interpolates within a bucket, as Prometheus does.
boost::json::value percentile_us(const engine::DurationHistogram& before,
                                 const engine::DurationHistogram& after, double share) {
  double rank = share * static_cast<double>(after.count - before.count);
  double lower = 0;
  for (std::size_t i = 0; i < after.counts.size(); ++i) {
    const auto count = static_cast<double>(after.counts[i] - before.counts[i]);
    const double upper = engine::DurationHistogram::bound_seconds(static_cast<int>(i));
    if (count > 0 && rank <= count) {
      return std::llround(1e6 * (lower + (upper - lower) * rank / count));
    }
    rank -= count;
    lower = upper;
  }
  return nullptr;
}

}  // namespace

RateSample RateSample::take(uint64_t time_ns, const StoreCounters& counters,
                            const engine::Statistics& engine) {
  RateSample sample;
  sample.time_ns = time_ns;
  const auto add = [&](engine::DurationHistogram& sum, std::initializer_list<RequestKind> kinds) {
    for (const RequestKind kind : kinds) {
      const engine::DurationHistogram one = counters.durations(kind);
      for (std::size_t i = 0; i < one.counts.size(); ++i) sum.counts[i] += one.counts[i];
      sum.count += one.count;
      for (std::size_t status = 0; status < kStatusCodes; ++status) {
        if (status == KVH_OK || status == KVH_KEY_ABSENT || status == KVH_CONDITION_FAILED)
          continue;
        sample.failed += counters.requests(kind, status);
      }
    }
  };
  using enum RequestKind;
  add(sample.reads, {kGet, kMultiGet, kScan});
  add(sample.writes, {kPut, kDelete, kDeleteRange, kIncrement, kBatch});
  sample.user_bytes = engine.user_bytes_written;
  sample.table_bytes = engine.flush_bytes_written + engine.compaction_bytes_written;
  sample.memtable_bytes = engine.memtable_bytes;
  sample.pending_compaction_bytes = engine.pending_compaction_bytes;
  return sample;
}

bool RecentRates::is_due(uint64_t now_ns) const {
  const std::lock_guard lock(mutex_);
  return samples_.empty() || now_ns >= samples_.back().time_ns + kRateIntervalNs;
}

void RecentRates::add(const RateSample& sample) {
  const std::lock_guard lock(mutex_);
  KVHOST_ASSERT(samples_.empty() || samples_.back().time_ns < sample.time_ns,
                "the samples of rates are out of order");
  samples_.push_back(sample);
  while (sample.time_ns - samples_.front().time_ns > kRateWindowNs) samples_.pop_front();
}

boost::json::object RecentRates::to_json(uint64_t now_ns) const {
  const std::lock_guard lock(mutex_);
  boost::json::object out;
  const auto column = [&](const char* name, const auto& figure) {
    boost::json::array& values = out[name].emplace_array();
    for (std::size_t i = 1; i < samples_.size(); ++i) {
      values.emplace_back(figure(samples_[i - 1], samples_[i]));
    }
  };
  using Sample = const RateSample&;
  const auto rate = [&](const char* name, uint64_t (*counter)(Sample)) {
    column(name, [&](Sample before, Sample after) {
      // The engine's counters can start again when it installs a checkpoint.
      const uint64_t change = counter(after) - std::min(counter(before), counter(after));
      const double seconds = static_cast<double>(after.time_ns - before.time_ns) / 1e9;
      return std::llround(static_cast<double>(change) / seconds);
    });
  };
  const auto percentile = [&](const char* name, engine::DurationHistogram RateSample::*kind,
                              double share) {
    column(name, [&](Sample before, Sample after) {
      return percentile_us(before.*kind, after.*kind, share);
    });
  };
  column("age_ms", [&](Sample, Sample after) {
    return (now_ns - std::min(now_ns, after.time_ns)) / 1'000'000;
  });
  rate("reads_per_second", [](Sample one) { return one.reads.count; });
  rate("writes_per_second", [](Sample one) { return one.writes.count; });
  rate("failed_per_second", [](Sample one) { return one.failed; });
  rate("user_bytes_per_second", [](Sample one) { return one.user_bytes; });
  rate("table_bytes_per_second", [](Sample one) { return one.table_bytes; });
  percentile("read_p50_us", &RateSample::reads, 0.5);
  percentile("read_p99_us", &RateSample::reads, 0.99);
  percentile("write_p50_us", &RateSample::writes, 0.5);
  percentile("write_p99_us", &RateSample::writes, 0.99);
  column("memtable_bytes", [](Sample, Sample after) { return after.memtable_bytes; });
  column("pending_compaction_bytes",
         [](Sample, Sample after) { return after.pending_compaction_bytes; });
  return out;
}

}  // namespace kvhost::host
