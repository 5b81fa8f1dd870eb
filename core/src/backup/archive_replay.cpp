#include "kvhost/engine/archive_replay.hpp"

#include <utility>

#include "backup/archive_links.hpp"
#include "backup/archive_reader.hpp"
#include "format/log_batch.hpp"
#include "format/space_key.hpp"

namespace kvhost::engine {
namespace {

void add_replayed_effect(const Effect& effect, WriteBatch& batch) {
  if (effect.type == EffectType::kNothing) return;
  const uint32_t space = space_of_key(effect.key);
  const std::string_view key = user_key_of(effect.key);
  if (effect.type == EffectType::kTombstone) {
    batch.erase(space, key);
  } else if (effect.type == EffectType::kRangeTombstone) {
    const bool has_end = effect.value != space_end_key(space);
    batch.erase_range(space, key,
                      has_end ? std::optional(user_key_of(effect.value)) : std::nullopt);
  } else {
    const bool expires = effect.type == EffectType::kPutExpiring;
    batch.put(space, key, effect.value,
              expires ? Expiry::at_ms(effect.expires_at_ms) : Expiry::never());
  }
}

}  // namespace

std::optional<RecoveryPlan> plan_replay(const Archive& archive) {
  const ArchiveLinks links(archive);
  std::optional<RecoveryPlan> newest;
  for (const ArchiveRun& run : links.runs()) {
    auto plan =
        links.plan({run.leg.incarnation, run.leg.last, run.last_ms}, ArchiveLinks::Base::kOldest);
    if (!plan || plan->backup.version == run.leg.last) continue;
    if (!newest || run.last_ms >= newest->target.time_ms) newest = std::move(plan);
  }
  return newest;
}

Status read_archived_writes(
    FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
    const std::function<Status(uint64_t time_ms, const WriteBatch& batch)>& take) {
  WriteBatch batch;
  return read_planned_batches(files, archive, plan, UINT64_MAX, [&](std::string_view logged) {
    LogBatchDecoder effects(logged);
    batch.clear();
    while (const auto effect = effects.next()) add_replayed_effect(*effect, batch);
    KVHOST_TRY(effects.status());
    return batch.empty() ? Status() : take(effects.header().now_ms, batch);
  });
}

}  // namespace kvhost::engine
