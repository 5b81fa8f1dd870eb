// Engine::estimate_usage: both samplers run once, and book each sample under its group.
#include "engine/engine_impl.hpp"
#include "engine/iterator_source.hpp"
#include "engine/key_sampler.hpp"
#include "engine/memory_guard.hpp"
#include "engine/size_sampler.hpp"
#include "engine/usage_tally.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kExactlyGroupedKeys = 10'000;

// The result is not exact if the range has more keys than that.
Result<RangeUsage> walk_first_keys(Iterator& keys, const GroupOfKey& group_of) {
  RangeUsage walked;
  keys.seek_to_first();
  for (uint64_t i = 0; i < kExactlyGroupedKeys && keys.valid(); ++i, keys.next()) {
    const std::optional<std::string> name = group_of(keys.key());
    if (!name) continue;
    GroupUsage& usage = walked.groups[*name];
    usage.keys += 1;
    usage.bytes += static_cast<double>(keys.key().size() + keys.value().size());
  }
  KVHOST_TRY(keys.status());
  walked.is_exact = !keys.valid();
  return walked;
}

}  // namespace

Result<RangeUsage> EngineImpl::estimate_usage(const Range& range, const GroupOfKey& group_of) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  return or_out_of_memory([&]() -> Result<RangeUsage> {
    const SuperVersionPtr state = super_versions_.share();
    const SequenceNumber snapshot = last_sequence();
    const uint64_t now_ms = log_time_.now();
    KVHOST_TRY_ASSIGN(const auto keys, make_db_iterator(state, *tables_, range, snapshot, now_ms,
                                                        /*fill_cache=*/false));
    KVHOST_TRY_ASSIGN(RangeUsage walked, walk_first_keys(*keys, group_of));

    const HistoryStatistics history = history_statistics();
    LiveRecords live(*state, *tables_, snapshot, now_ms);
    LiveRecords at_floor(*state, *tables_, history.floor_version, now_ms);
    UsageTally tally(group_of, history.is_enabled ? &at_floor : nullptr);
    KVHOST_TRY_ASSIGN(RangeUsage usage,
                      sample_bytes_by_group(*state, *tables_, range, live, tally));
    if (!walked.is_exact) {
      KVHOST_TRY_ASSIGN(const RangeUsage counts,
                        sample_keys_by_group(*state, *tables_, range, snapshot, live, tally));
      usage.add(counts, 1);
      return usage;
    }
    for (auto& [name, sampled] : usage.groups) sampled.bytes = 0;
    walked.add(usage, 1);
    return walked;
  });
}

}  // namespace kvhost::engine
