#include "kvhost/healing/short_log.hpp"

#include <algorithm>
#include <string>

namespace kvhost::host {
namespace {

// For this long, the other of two voters may still seem to serve alone, and to refuse this member.
constexpr int64_t kRefillMs = 15'000;

}  // namespace

void ShortLog::open(uint64_t last_index, uint64_t recorded_index, bool can_stop) {
  // After a crash during an install, the tables may be ahead of the log.
  if (std::max(last_index, node_.applied().index) >= recorded_index) return;
  log_.log(engine::LogLevel::kError,
           "the log ends at index " + std::to_string(last_index) + ", but it has had index " +
               std::to_string(recorded_index) + ", so its disk was rolled back");
  // A member without peers has the best copy that is left.
  const bool stops = can_stop && !board_.memory().peers.empty();
  board_.change_notes([&](HealingNotes& notes) {
    notes.has_stopped = notes.has_stopped || stops;
    if (!stops) notes.log_index = last_index;
  });
  is_short_ = stops;
  if (stops) refills_until_ms_ = node_.steady_ms() + kRefillMs;
}

bool ShortLog::look(const support::ClusterView& view, const Arbiter& arbiter,
                    bool is_being_replaced) {
  if (!is_short_) return false;
  if (node_.applied().index >= board_.notes().log_index) is_short_ = false;
  const auto is_listed = [&](const auto& peer) { return peer_named(view, peer.first) != nullptr; };
  if (has_resumed_ || is_being_replaced || !std::ranges::all_of(board_.memory().peers, is_listed) ||
      !arbiter.may_refill_log()) {
    return false;
  }
  has_resumed_ = true;
  refills_until_ms_ = node_.steady_ms() + kRefillMs;
  board_.change_notes([](HealingNotes& notes) { notes.has_stopped = false; });
  log_.log(engine::LogLevel::kWarning,
           "this member takes part again, because the other voter has all that its log lacks");
  return true;
}

}  // namespace kvhost::host
