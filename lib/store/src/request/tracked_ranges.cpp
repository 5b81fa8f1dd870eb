#include "request/tracked_ranges.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/engine/side_records.hpp"

namespace kvhost::host {
namespace {

constexpr std::size_t kRememberedRanges = 512;
constexpr std::size_t kLongestRememberedBounds = 1024;
// Smaller ranges, such as those of locks, are cheap to read again and would displace the others.
constexpr uint64_t kLeastRememberedBytes = 16 << 10;
// The index of expiries is not in key order, so all of it must be read.
constexpr int kMostExpiriesToRead = 4096;

Result<std::unique_ptr<engine::Iterator>> first_row(const TrackedRead& read, engine::Range range,
                                                    uint32_t space) {
  // Side records are small and will be needed again, unlike the values.
  const bool fills_cache = std::exchange(range.space, space) != space;
  KVHOST_TRY_ASSIGN(auto rows, read.engine.iterator({&read.state, false, fills_cache}, range));
  rows->seek_to_first();
  return rows;
}

Status end_of_walk(const TrackedRead& read, const engine::Iterator& rows) {
  return read.call.is_taken() ? Status(StatusCode::CANCELLED, "the call has ended") : rows.status();
}

bool encloses(const engine::Range& outer, const engine::Range& inner) {
  return outer.space == inner.space && outer.start <= inner.start &&
         (!outer.end || (inner.end && *inner.end <= *outer.end));
}

Result<bool> may_expire(const TrackedRead& read, const engine::Range& range) {
  KVHOST_TRY_ASSIGN(const auto rows, first_row(read, {}, engine::expiry_space(range.space)));
  for (int seen = 0; rows->valid(); rows->next()) {
    const std::string_view key = engine::expiring_key_of(rows->key());
    const bool is_inside = key >= range.start && (!range.end || key < *range.end);
    if (is_inside || ++seen == kMostExpiriesToRead) return true;
  }
  KVHOST_TRY(rows->status());
  return false;
}

Result<engine::KeyEstimate> count_rows(const TrackedRead& read, const engine::Range& range,
                                       bool is_mirrored) {
  const uint32_t space = is_mirrored ? engine::facts_space(range.space) : range.space;
  KVHOST_TRY_ASSIGN(const auto rows, first_row(read, range, space));
  engine::KeyEstimate all{0, 0, true};
  for (; rows->valid() && !read.call.is_taken(); rows->next()) {
    ++all.keys;
    if (!is_mirrored && rows->expires_at_ms() != 0) ++all.keys_with_ttl;
  }
  KVHOST_TRY(end_of_walk(read, *rows));
  return all;
}

}  // namespace

template <typename Entry>
void TrackedRanges::remember(std::list<Entry>& entries, Entry entry) {
  const engine::Range& range = entry.range;
  if (range.start.size() + range.end.value_or("").size() > kLongestRememberedBounds) return;
  const std::lock_guard lock(mutex_);
  entries.push_front(std::move(entry));
  if (entries.size() > kRememberedRanges) entries.pop_back();
}

std::optional<bool> TrackedRanges::recall_comparison(const TrackedRead& read,
                                                     const engine::Range& range) {
  const uint64_t incarnation = read.engine.identity().incarnation();
  const uint64_t version = read.state.sequence();
  // A compaction mark raises this too, and cannot be distinguished from an interruption.
  const uint64_t tracked_from = read.engine.tracked_from(range.space);
  if (tracked_from == 0) return false;
  const std::lock_guard lock(mutex_);
  const auto found = std::ranges::find_if(comparisons_, [&](const Comparison& one) {
    // A difference is recalled only for the further pages of the same list.
    const bool holds = one.is_equal ? one.version <= version && tracked_from <= one.tracked_until
                                    : one.version == version && (one.range.start == range.start ||
                                                                 one.range.end == range.end);
    return holds && one.incarnation == incarnation && encloses(one.range, range);
  });
  if (found == comparisons_.end()) return std::nullopt;
  found->tracked_until = std::max(found->tracked_until, version);
  comparisons_.splice(comparisons_.begin(), comparisons_, found);
  return found->is_equal;
}

Result<bool> TrackedRanges::is_mirrored(const TrackedRead& read, const engine::Range& range) {
  if (may_lose_keys_) return false;
  KVHOST_TRY_ASSIGN(const bool has_expiries, may_expire(read, range));
  if (has_expiries) return false;
  KVHOST_TRY_ASSIGN(const auto facts, first_row(read, range, engine::facts_space(range.space)));
  // The end of the tracking deletes all facts a moment before tracked_from() shows it.
  if (!facts->valid()) return false;
  if (const auto known = recall_comparison(read, range)) return *known;

  const uint64_t version = read.state.sequence();
  Comparison made{range, read.engine.identity().incarnation(), version, version};
  KVHOST_TRY_ASSIGN(const auto rows, first_row(read, range, range.space));
  uint64_t bytes = 0;
  for (; rows->valid() && facts->valid() && !read.call.is_taken(); rows->next(), facts->next()) {
    const bool matches =
        rows->key() == facts->key() && rows->version() == engine::version_in(facts->value());
    if (!matches || rows->expires_at_ms() != 0) break;
    bytes += rows->key().size() + rows->value().size();
  }
  KVHOST_TRY(facts->status());
  KVHOST_TRY(end_of_walk(read, *rows));
  made.is_equal = !rows->valid() && !facts->valid();
  if (bytes >= kLeastRememberedBytes) remember(comparisons_, made);
  return made.is_equal;
}

std::optional<TrackedRanges::Count> TrackedRanges::recall_count(const Count& wanted) {
  const std::lock_guard lock(mutex_);
  const Count* best = nullptr;
  for (const Count& one : counts_) {
    const bool is_usable =
        one.version == wanted.version && one.incarnation == wanted.incarnation &&
        (one.time_ms == 0 || one.time_ms == wanted.time_ms) && encloses(one.range, wanted.range) &&
        (one.range.start == wanted.range.start || one.range.end == wanted.range.end);
    if (is_usable && (best == nullptr || one.keys.keys < best->keys.keys)) best = &one;
  }
  return best == nullptr ? std::nullopt : std::optional(*best);
}

Result<engine::KeyEstimate> TrackedRanges::count(const TrackedRead& read,
                                                 const engine::Range& range) {
  if (range.end && *range.end <= range.start) return engine::KeyEstimate{0, 0, true};
  KVHOST_TRY_ASSIGN(const bool is_timeless, is_mirrored(read, range));
  Count made{
      range, read.engine.identity().incarnation(), read.state.sequence(), read.state.time_ms(), {}};
  if (const std::optional<Count> wider = recall_count(made)) {
    engine::Range passed = wider->range;
    if (passed.end != range.end) {
      passed.start = range.end.value_or("");
    } else if (passed.start != range.start) {
      passed.end = range.start;
    } else {
      return wider->keys;
    }
    KVHOST_TRY_ASSIGN(const auto outside, count_rows(read, passed, wider->time_ms == 0));
    KVHOST_INVARIANT(outside.keys <= wider->keys.keys, "a state has gained keys");
    made.keys = {wider->keys.keys - outside.keys, wider->keys.keys_with_ttl - outside.keys_with_ttl,
                 true};
  } else {
    KVHOST_TRY_ASSIGN(made.keys, count_rows(read, range, is_timeless));
  }
  // The present state has no time of its own, so its keys can expire between two calls.
  if (is_timeless) made.time_ms = 0;
  if (is_timeless || (made.time_ms != 0 && !may_lose_keys_)) remember(counts_, made);
  return made.keys;
}

}  // namespace kvhost::host
