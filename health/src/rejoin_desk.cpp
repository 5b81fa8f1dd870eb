#include "kvhost/health/rejoin_desk.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "kvhost/assert.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {
namespace {

constexpr int64_t kAgreementLastsMs = 30'000;
// With leader-follower, the copy that `add` starts goes on after this time.
constexpr uint64_t kChangePatienceNs = 30'000'000'000;
// A report has 1 KiB.
constexpr std::size_t kMostAnswers = 2;
constexpr std::size_t kLongestReason = 100;

const support::ViewPeer* peer_named(const support::ClusterView& view, const std::string& id) {
  const auto peer = std::ranges::find(view.peers, id, &support::ViewPeer::id);
  return peer == view.peers.end() ? nullptr : &*peer;
}

std::string short_reason(std::string reason) {
  if (reason.size() > kLongestReason) reason.replace(kLongestReason - 3, std::string::npos, "...");
  std::ranges::replace_if(
      reason, [](char c) { return c < ' ' || c > '~'; }, '?');
  return reason;
}

}  // namespace

std::string removal_obstacle(const support::ClusterView& view, const std::string& id) {
  const support::ViewPeer* const member = peer_named(view, id);
  if (member == nullptr) return "this node is not a member of the cluster";
  if (member->connected != false) return "a member with this id is connected";
  if (!member->is_voter()) return {};
  uint64_t voters = 1;
  uint64_t reachable = 1;
  for (const support::ViewPeer& peer : view.peers) {
    voters += peer.is_voter() ? 1 : 0;
    reachable += peer.is_voter() && peer.connected == true ? 1 : 0;
  }
  const uint64_t majority = voters / 2 + 1;
  if (view.write_quorum != 0 && view.write_quorum < majority) {
    return "write_quorum is below a majority, so this member may hold the only copy of a write";
  }
  if (voters % 2 == 0) return "the number of voters is even, so a removal would lower the quorum";
  if (reachable < std::max(majority, view.write_quorum)) {
    return "the other voters that are reachable do not form a quorum";
  }
  return {};
}

std::optional<uint64_t> refusal_to_adopt(const support::ClusterView& view,
                                         const PeerReports& peers) {
  for (const auto& [id, suspect] : peers) {
    const auto refuses = [&, process = suspect.process](const auto& witness) {
      const support::ViewPeer* const member = peer_named(view, witness.first);
      return member != nullptr && member->connected == true &&
             std::ranges::count(witness.second.refused, process) != 0;
    };
    if (suspect.is_rolled_back || std::ranges::none_of(peers, refuses)) continue;
    support::ClusterView without = view;
    for (support::ViewPeer& peer : without.peers) {
      if (peer.id == id) peer.connected = false;
    }
    if (removal_obstacle(without, id).empty()) return suspect.process;
  }
  return std::nullopt;
}

std::vector<RejoinAnswer> RejoinDesk::look(const support::ClusterView& view,
                                           const PeerReports& peers, int64_t now_ms) {
  std::vector<RejoinAnswer> answers;
  for (const auto& [id, peer] : peers) {
    if (!peer.rejoin || answers.size() == kMostAnswers) continue;
    answers.push_back(peer.rejoin->has_moved_files
                          ? RejoinAnswer{peer.process, false, false,
                                         short_reason(advance(view, id, peer, now_ms))}
                          : answer(view, peers, id, now_ms));
  }
  return answers;
}

RejoinAnswer RejoinDesk::answer(const support::ClusterView& view, const PeerReports& peers,
                                const std::string& id, int64_t now_ms) {
  const uint64_t process = peers.at(id).process;
  if (std::string obstacle = removal_obstacle(view, id); !obstacle.empty()) {
    return {process, false, false, std::move(obstacle)};
  }
  const auto has_moved_files = [](const auto& peer) {
    return peer.second.rejoin && peer.second.rejoin->has_moved_files;
  };
  const auto joins = [&id](const support::ViewPeer& peer) {
    return peer.id != id && peer.vote == "joining";
  };
  const bool awaits_other =
      !agreed_id_.empty() && agreed_id_ != id && now_ms - agreed_ms_ < kAgreementLastsMs;
  if (awaits_other || std::ranges::any_of(peers, has_moved_files) ||
      std::ranges::any_of(view.peers, joins)) {
    return {process, false, false, "another member is joining or being replaced"};
  }
  if (std::exchange(agreed_id_, id) != id) {
    log_.log(engine::LogLevel::kWarning, id + " cannot use its data, and may replace itself");
  }
  agreed_ms_ = now_ms;
  const support::ViewPeer* const member = peer_named(view, id);
  KVHOST_ASSERT(member != nullptr, "an unknown peer may replace itself");
  return {process, true, member->vote == "never", member->address};
}

std::string RejoinDesk::advance(const support::ClusterView& view, const std::string& id,
                                const PeerHealth& member, int64_t now_ms) {
  if (agreed_id_ == id) agreed_id_.clear();
  const RejoinRequest& request = member.rejoin.value_or(RejoinRequest());
  const support::ViewPeer* const listed = peer_named(view, id);
  if (listed != nullptr && (listed->connected == true || listed->instance == request.instance)) {
    return "it is receiving the cluster's data";
  }
  if (listed != nullptr) {
    if (std::string obstacle = removal_obstacle(view, id); !obstacle.empty()) return obstacle;
  }
  support::CheckedLock lock(command_->mutex);
  if (command_->is_in_flight) busy_ms_ = now_ms;
  const Status failure = command_->failure;
  std::string state = failure ? "the leader is changing the members" : failure.message();
  if (member.heard_ms <= busy_ms_) return state;
  command_->is_in_flight = true;
  lock.unlock();
  busy_ms_ = now_ms;
  const boost::json::object arguments =
      listed != nullptr
          ? boost::json::object{{"node", id}, {"keep_quorum", true}}
          : boost::json::object{
                {"node", id}, {"address", request.address}, {"learner", request.is_learner}};
  const std::string line = (listed != nullptr ? "removing " : "adding ") + id +
                           ", which replaces itself" +
                           (failure ? "" : "; the last attempt failed: " + failure.message());
  if (std::exchange(logged_, line) != line) log_.log(engine::LogLevel::kWarning, line);
  ordering_.command(internal_call(monotonic_ns() + kChangePatienceNs),
                    listed != nullptr ? "remove" : "add", boost::json::serialize(arguments),
                    [command = command_](const Result<std::string>& result) {
                      const support::CheckedLock ended(command->mutex);
                      command->is_in_flight = false;
                      command->failure = result.status();
                    });
  return state;
}

}  // namespace kvhost::host
