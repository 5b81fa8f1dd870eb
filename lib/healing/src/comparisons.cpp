#include "kvhost/healing/comparisons.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::host {
namespace {

constexpr uint64_t kHourMs = 3'600'000;
// In this time, every member gets the results of the last comparison, and restarted ones catch up.
constexpr int64_t kSettlingMs = 3'000;

uint64_t directory_of(const HealthReport& report) {
  return report.pulse ? report.pulse->directory : 0;
}

}  // namespace

void Differences::restore(const std::map<std::string, uint64_t>& stored) {
  std::erase_if(differing_, [&](const auto& known) { return !stored.contains(known.first); });
  for (const auto& [id, directory] : stored) differing_.try_emplace(id, Difference{directory, 0});
}

std::map<std::string, uint64_t> Differences::directories() const {
  std::map<std::string, uint64_t> all;
  for (const auto& [id, difference] : differing_) all[id] = difference.directory;
  return all;
}

void Differences::look(const ClusterHealth& cluster, bool is_voter, bool is_view_current) {
  const Comparison& own = cluster.own.compared;
  std::map<uint64_t, uint64_t> votes{{own.digest, is_voter ? 1 : 0}};
  uint64_t voters = is_voter ? 1 : 0;
  bool has_one_release = true;
  std::map<std::string, Difference> differing;
  if (!is_view_current) differing = differing_;
  for (const support::ViewPeer& member : cluster.view.peers) {
    voters += member.is_voter() ? 1 : 0;
    if (const auto known = differing_.find(member.id); known != differing_.end()) {
      differing.insert(*known);
    }
    const auto found = cluster.peers.find(member.id);
    if (found != cluster.peers.end()) releases_[member.id] = found->second.release;
    has_one_release = has_one_release && releases_[member.id] == cluster.own.release;
    if (found == cluster.peers.end()) continue;
    const HealthReport& peer = found->second;
    const bool has_same_index = own.index != 0 && peer.compared.index == own.index;
    const bool is_replaced = peer.pulse && differing.contains(member.id) &&
                             differing[member.id].directory != directory_of(peer);
    if (peer.is_withdrawn || is_replaced ||
        (has_same_index && peer.compared.digest == own.digest)) {
      differing.erase(member.id);
    } else if (has_same_index) {
      differing.try_emplace(member.id, Difference{directory_of(peer), own.index});
    }
    if (has_same_index && member.is_voter()) ++votes[peer.compared.digest];
  }
  differing_ = std::move(differing);
  if (cluster.own.may_be_lossy) differing_.clear();
  wants_repetition_ = std::ranges::any_of(
      differing_, [&](const auto& one) { return one.second.first_index == own.index; });
  const uint64_t majority = voters / 2 + 1;
  const auto winner = std::ranges::max_element(votes, {}, &decltype(votes)::value_type::second);
  must_withdraw_ = false;
  if (winner->second < majority) return;
  if (winner->first == own.digest || differing_.empty()) {
    // A member that cannot use its data any more is outvoted for good.
    std::erase_if(differing_, [&](const auto& known) {
      const auto peer = cluster.peers.find(known.first);
      return peer != cluster.peers.end() && (peer->second.rejoin || peer->second.has_stopped);
    });
    first_outvoted_at_ = 0;
    return;
  }
  if (first_outvoted_at_ == 0) first_outvoted_at_ = own.index;
  const uint64_t write_quorum = cluster.view.write_quorum;
  must_withdraw_ = first_outvoted_at_ != own.index && has_one_release &&
                   (write_quorum == 0 || write_quorum >= majority);
}

std::vector<std::string> Differences::members() const {
  std::vector<std::string> ids;
  ids.reserve(differing_.size());
  for (const auto& [id, difference] : differing_) ids.push_back(id);
  return ids;
}

bool CheckSchedule::has_passed(uint64_t now_ms) {
  // The time of an empty member starts at 0.
  if (interval_ms_ == 0 || now_ms < 24 * kHourMs) return false;
  const uint64_t interval = (now_ms + phase_ % interval_ms_) / interval_ms_;
  return std::exchange(current_, interval) < interval;
}

ComparisonStarter::ComparisonStarter(uint64_t interval_ms)
    : least_gap_ms_(std::min(interval_ms, kHourMs)) {}

bool ComparisonStarter::may_begin(const ClusterHealth& cluster, bool is_due, uint64_t now_ms,
                                  int64_t steady_ms) {
  uint64_t last_ms = 0;
  bool is_busy = false;
  bool is_wanted = false;
  const auto count = [&](const HealthReport& member) {
    last_ms = std::max(last_ms, member.comparison_ms);
    if (member.hangs || member.is_withdrawn || member.rejoin) return;
    is_busy = is_busy || member.is_comparing;
    is_wanted = is_wanted || member.wants_comparison;
    is_due = is_due || member.wants_repetition;
  };
  count(cluster.own);
  for (const auto& [id, peer] : cluster.peers) count(peer);
  is_due = is_due || (is_wanted && now_ms >= last_ms + least_gap_ms_);
  if (!is_due || is_busy || least_gap_ms_ == 0) {
    wanted_since_ms_ = 0;
    return false;
  }
  if (wanted_since_ms_ == 0) wanted_since_ms_ = steady_ms;
  if (steady_ms - wanted_since_ms_ < kSettlingMs) return false;
  wanted_since_ms_ = 0;
  return true;
}

}  // namespace kvhost::host
