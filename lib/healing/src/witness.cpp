#include "kvhost/healing/witness.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"

namespace kvhost::host {
namespace {

constexpr int64_t kLowForMs = 10'000;
// Members report every 2 s. After a longer gap, the reports may have waited in a queue.
constexpr int64_t kLongestGapMs = 4'000;
// No count reaches it, so a run that was rolled back cannot catch up with its record.
constexpr uint64_t kUnreachableCount = UINT64_MAX;

bool includes(const PulseMark& mark, const PulseMark& seen) {
  const auto run = std::ranges::find(mark.runs, seen.runs.back());
  return run != mark.runs.end() &&
         (run + 1 == mark.runs.end() ? seen.count <= mark.count : seen.count < run[1].first);
}

}  // namespace

bool lacks(const PulseMark& mark, const PulseMark& seen) {
  if (mark.directory != seen.directory) return mark.joined_at <= seen.joined_at;
  if (std::ranges::count(mark.runs, seen.runs.back()) == 0) {
    return seen.count >= mark.runs.front().first;
  }
  return seen.count != kUnreachableCount && !includes(mark, seen);
}

bool Witness::has_gone_back(WitnessedPeers& peers, const std::string& id, const PulseMark& mark,
                            int64_t now_ms) {
  KVHOST_ASSERT(!mark.runs.empty(), "a pulse has no run");
  Witnessed& seen = peers.try_emplace(id, Witnessed{mark}).first->second;
  if (mark.directory != seen.mark.directory) {
    if (mark.joined_at <= seen.mark.joined_at) return true;
  } else if (!includes(mark, seen.mark)) {
    if (std::ranges::count(seen.mark.runs, mark.runs.back()) == 0) {
      // A count that is older than all the runs proves nothing.
      seen.is_refused = seen.is_refused || seen.mark.count >= mark.runs.front().first;
      if (!seen.is_refused) seen.mark = mark;
    } else if (stays_low(id, now_ms)) {
      seen.mark.count = kUnreachableCount;
      seen.is_refused = true;
    }
    return seen.is_refused;
  }
  seen = {mark};
  low_.erase(id);
  return false;
}

bool Witness::stays_low(const std::string& id, int64_t now_ms) {
  LowReports& low = low_.try_emplace(id, LowReports{now_ms, now_ms}).first->second;
  if (now_ms - low.last_ms > kLongestGapMs) low.first_ms = now_ms;
  low.last_ms = now_ms;
  return now_ms - low.first_ms >= kLowForMs;
}

}  // namespace kvhost::host
