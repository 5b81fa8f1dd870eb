#include "engine/empty_ranges.hpp"

#include <algorithm>
#include <new>
#include <utility>
#include <vector>

namespace kvhost::engine {
namespace {

// Ranges that were not used while this much was added are forgotten.
constexpr std::size_t kTrimAfterBytes = 2 << 20;
constexpr std::size_t kBytesPerRange = 128;
// The newest ranges of a stretch stay separate, because joining them would make the whole stretch
// useless for a reader whose snapshot is slightly older.
constexpr std::size_t kSeparateRanges = 8;

}  // namespace

EmptyRanges::Ranges::iterator EmptyRanges::find(std::string_view key) {
  const auto after = ranges_.upper_bound(key);
  if (after == ranges_.begin() || std::prev(after)->second.end <= key) return ranges_.end();
  return std::prev(after);
}

EmptyRanges::Ranges::iterator EmptyRanges::split_at(std::string_view key) {
  const auto range = find(key);
  if (range == ranges_.end() || range->first == key) return ranges_.lower_bound(key);
  const auto upper = ranges_.emplace_hint(std::next(range), key, range->second);
  range->second.end = key;
  added_bytes_ += kBytesPerRange + 2 * key.size();
  return upper;
}

template <typename Change>
void EmptyRanges::change(Change apply) noexcept {
  try {
    apply();
    if (added_bytes_ >= kTrimAfterBytes) trim();
  } catch (const std::bad_alloc&) {
    ranges_.clear();
  }
  if (ranges_.empty()) has_ranges_ = false;
}

void EmptyRanges::trim() {
  std::size_t kept_bytes = 0;
  for (auto range = ranges_.begin(); range != ranges_.end();) {
    const bool stays = std::exchange(range->second.was_used, false) && kept_bytes < kTrimAfterBytes;
    if (stays) kept_bytes += kBytesPerRange + range->first.size() + range->second.end.size();
    range = stays ? std::next(range) : ranges_.erase(range);
  }
  added_bytes_ = 0;
}

void EmptyRanges::note_put(std::string_view key) noexcept {
  const MutexLock lock(mutex_);
  if (find(key) == ranges_.end()) return;
  change([&]() KVHOST_REQUIRES(mutex_) {
    split_at(std::string(key) + '\0');
    ranges_.erase(split_at(key));
  });
}

void EmptyRanges::note_empty(std::string_view first, std::string_view last,
                             Reader reader) noexcept {
  const MutexLock lock(mutex_);
  // Either the writer sees this flag, or cover() sees the writer's sequence number.
  has_ranges_ = true;
  change([&]() KVHOST_REQUIRES(mutex_) {
    const std::string end = std::string(last) + '\0';
    cover(std::string(first), end, reader);
    join(first, end);
  });
}

void EmptyRanges::cover(std::string start, const std::string& end, Reader reader) {
  const SequenceNumber last_write = last_write_.load();
  split_at(end);
  for (auto range = split_at(start); start < end; start = (range++)->second.end) {
    if (range == ranges_.end() || start < range->first) {
      const std::string& next = range == ranges_.end() ? end : std::min(end, range->first);
      added_bytes_ += kBytesPerRange + start.size() + next.size();
      range = ranges_.emplace_hint(range, start, Range{next, last_write});
    }
    Range& found = range->second;
    if (found.is_confirmed || found.sequence > reader.snapshot) continue;
    found = {found.end, reader.snapshot, reader.now_ms, true};
  }
}

void EmptyRanges::join(std::string_view start, std::string_view end) {
  const auto first = ranges_.lower_bound(start);
  const auto last = ranges_.lower_bound(end);
  std::vector<SequenceNumber> sequences;
  for (auto range = first; range != last; ++range) sequences.push_back(range->second.sequence);
  if (sequences.size() <= kSeparateRanges) return;
  std::ranges::sort(sequences, std::greater());
  const auto is_old = [&](const Range& range) {
    return range.is_confirmed && range.sequence <= sequences[kSeparateRanges];
  };
  for (auto range = first; std::next(range) != last;) {
    Range& lower = range->second;
    const Range& upper = std::next(range)->second;
    if (is_old(lower) && is_old(upper)) {
      lower = {upper.end, std::max(lower.sequence, upper.sequence),
               std::max(lower.now_ms, upper.now_ms), true};
      ranges_.erase(std::next(range));
    } else {
      ++range;
    }
  }
}

std::optional<std::string> EmptyRanges::skip(std::string_view key, bool is_forward, Reader reader,
                                             uint64_t& expired_ms) {
  if (!has_ranges_.load(std::memory_order_relaxed)) return std::nullopt;
  const MutexLock lock(mutex_);
  const std::string* bound = nullptr;
  for (auto range = find(key); range != ranges_.end();) {
    Range& found = range->second;
    if (!found.is_confirmed || found.sequence > reader.snapshot || found.now_ms > reader.now_ms)
      break;
    if (bound != nullptr && *bound != (is_forward ? range->first : found.end)) break;
    found.was_used = true;
    expired_ms = std::max(expired_ms, found.now_ms);
    bound = is_forward ? &found.end : &range->first;
    if (!is_forward && range == ranges_.begin()) break;
    std::advance(range, is_forward ? 1 : -1);
  }
  return bound == nullptr ? std::nullopt : std::optional(*bound);
}

}  // namespace kvhost::engine
