#include "engine/pending_effects.hpp"

#include <algorithm>

#include "format/entry_hash.hpp"

namespace kvhost::engine {

namespace {

constexpr std::size_t kFewestBuckets = 64;
// What one huge batch has needed beyond this is given back.
constexpr std::size_t kKeptPoints = 4096;

}  // namespace

void PendingEffects::clear() {
  if (points_.size() > kKeptPoints) {
    *this = PendingEffects();
    return;
  }
  std::fill(buckets_.begin(), buckets_.end(), 0);
  points_.clear();
  ranges_.clear();
}

std::size_t PendingEffects::place_of(std::string_view key, uint64_t hash) const {
  const std::size_t mask = buckets_.size() - 1;
  std::size_t at = hash & mask;
  for (; buckets_[at] != 0; at = (at + 1) & mask) {
    const Point& point = points_[buckets_[at] - 1];
    if (point.hash == hash && point.record.effect.key == key) break;
  }
  return at;
}

void PendingEffects::spread(std::size_t buckets) {
  buckets_.assign(buckets, 0);
  for (std::size_t i = 0; i < points_.size(); ++i) {
    const Point& point = points_[i];
    buckets_[place_of(point.record.effect.key, point.hash)] = static_cast<uint32_t>(i + 1);
  }
}

void PendingEffects::add_range(const RangeTombstone& range) {
  std::vector<RangeTombstone> merged{range};
  while (!ranges_.empty() && ranges_.back().tombstones().size() <= merged.size()) {
    const auto run = ranges_.back().tombstones();
    merged.insert(merged.end(), run.begin(), run.end());
    ranges_.pop_back();
  }
  ranges_.emplace_back(merged);
}

void PendingEffects::add(const Effect& effect, SequenceNumber sequence) {
  if (effect.type == EffectType::kNothing) return;
  if (effect.type == EffectType::kRangeTombstone) {
    return add_range({effect.key, effect.value, sequence});
  }
  // At most half of the buckets are taken.
  if (buckets_.size() < 2 * (points_.size() + 1)) {
    spread(std::max(kFewestBuckets, 2 * buckets_.size()));
  }
  const uint64_t hash = key_hash(effect.key);
  uint32_t& bucket = buckets_[place_of(effect.key, hash)];
  if (bucket != 0) {
    points_[bucket - 1].record = {effect, sequence};
    return;
  }
  points_.push_back({hash, {effect, sequence}});
  bucket = static_cast<uint32_t>(points_.size());
}

std::vector<std::string_view> PendingEffects::keys_in(std::string_view start,
                                                      std::string_view end) const {
  std::vector<std::string_view> keys;
  for (const Point& point : points_) {
    const std::string_view key = point.record.effect.key;
    if (start <= key && key < end) keys.push_back(key);
  }
  return keys;
}

std::optional<PendingEffects::Record> PendingEffects::find(std::string_view key) const {
  std::optional<Record> newest;
  if (!points_.empty()) {
    const uint32_t bucket = buckets_[place_of(key, key_hash(key))];
    if (bucket != 0) newest = points_[bucket - 1].record;
  }
  for (const FragmentedRangeTombstones& run : ranges_) {
    const SequenceNumber sequence = run.covering_sequence(key, kMaxSequence);
    if (sequence <= (newest ? newest->sequence : 0)) continue;
    newest = Record{{EffectType::kRangeTombstone, key, {}, 0}, sequence};
  }
  return newest;
}

}  // namespace kvhost::engine
