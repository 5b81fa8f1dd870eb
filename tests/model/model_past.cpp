// Compares reads of the past, and the changes in the history's files, with the model's states.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "model_runner.hpp"

namespace kvhost::engine::testing {
namespace {

using Records = std::map<ModelKey, ModelRecord>;

void apply_change(const Change& change, Records& records) {
  const ModelKey key{change.space, std::string(change.key)};
  if (change.type == OpType::kPut) {
    records[key] = {std::string(change.value), change.version, change.expires_at_ms};
  } else if (change.type == OpType::kDelete) {
    records.erase(key);
  } else {
    std::erase_if(records, [&](const auto& one) {
      return one.first.first == change.space && one.first.second >= change.key &&
             (!change.has_end || one.first.second < change.value);
    });
  }
}

std::map<ModelKey, uint64_t> live_versions(const Records& records, uint64_t now_ms) {
  std::map<ModelKey, uint64_t> versions;
  for (const auto& [key, record] : records) {
    if (record.is_live(now_ms)) versions[key] = record.version;
  }
  return versions;
}

}  // namespace

void ModelRunner::check_past(uint64_t seed) {
  if (options_.history_retention.count() == 0 || is_dying_) return;
  Random random(seed);
  const std::vector<PastState>& states = past_.states();
  const std::size_t age =
      random.below(std::min<std::size_t>(states.size(), 1U << random.below(10)));
  std::size_t index = states.size() - 1 - age;
  const bool is_time = random.one_in(3);
  kvhost::Moment moment = kvhost::Moment::of_version(states[index].version);
  if (is_time) {
    moment = kvhost::Moment::of_time(states[index].time_ms);
    while (index + 1 < states.size() && states[index + 1].time_ms <= moment.value) ++index;
    if (states[index].may_be_missing) return;
  }
  const PastState& past = states[index];
  auto snapshot = engine_->snapshot_at(moment);
  if (!snapshot) {
    const auto retention_ms = static_cast<uint64_t>(options_.history_retention.count());
    const bool is_old = past.time_ms + retention_ms <= engine_->now_ms();
    if (snapshot.error().code() == StatusCode::COMPACTED && (is_old || past.may_be_missing)) return;
    throw Difference{"version " + std::to_string(past.version) +
                     " cannot be read: " + snapshot.error().to_string()};
  }
  for (int i = 0; i < 3; ++i) check_scan(random.next(), i == 0, snapshot->get(), past.state);
  check_changes_after(past);
  if (snapshots_.size() < 5 && random.one_in(4)) {
    snapshots_.push_back({std::move(*snapshot), past.state});
  }
  if (const auto& lost = past_.lost_versions(); !lost.empty() && !is_ordered) {
    const uint64_t version = lost[random.below(lost.size())];
    // A write that was never acknowledged may have left its version to another one.
    const bool is_reused = std::ranges::any_of(states, [&](const PastState& one) {
      return one.version >= version && one.version < version + 16;
    });
    if (!is_reused && version < engine_->last_sequence() &&
        engine_->snapshot_at(kvhost::Moment::of_version(version))) {
      throw Difference{"the lost version " + std::to_string(version) + " can be read"};
    }
  }
}

void ModelRunner::check_changes_after(const PastState& past) {
  Records records = past.state.records();
  ChangeHistory::Page page;
  for (uint64_t version = past.version; version < engine_->last_sequence();
       version = page.version) {
    const Status read = engine_->read_history(version, page);
    // The floor can pass the reader.
    if (!read && version < engine_->history_statistics().floor_version) return;
    if (!read || page.version <= version) {
      throw Difference{"no changes follow " + std::to_string(version) + ": " + read.to_string()};
    }
    for (const Change& change : page.changes) apply_change(change, records);
  }
  const uint64_t now_ms = engine_->now_ms();
  if (live_versions(records, now_ms) != live_versions(now().records(), now_ms)) {
    throw Difference{"the changes after " + std::to_string(past.version) +
                     " lead to another state"};
  }
}

}  // namespace kvhost::engine::testing
