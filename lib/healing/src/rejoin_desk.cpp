#include "kvhost/healing/rejoin_desk.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <set>
#include <utility>

#include "kvhost/assert.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {
namespace {

constexpr int64_t kAgreementLastsMs = 30'000;
// A member that is listed so long after an operator's removal has stayed, or was added again.
constexpr int64_t kRemovalTakesMs = 5'000;
// With leader-follower, the copy that `add` starts goes on after this time.
constexpr uint64_t kChangePatienceNs = 30'000'000'000;
// A report has 1 KiB.
constexpr std::size_t kMostAnswers = 2;
constexpr std::size_t kLongestReason = 100;

std::string short_reason(std::string reason) {
  if (reason.size() > kLongestReason) reason.replace(kLongestReason - 3, std::string::npos, "...");
  std::ranges::replace_if(
      reason, [](char c) { return c < ' ' || c > '~'; }, '?');
  return reason;
}

uint64_t ticket_for(const std::string& id, const support::ClusterView& view) {
  std::set<std::string> others{view.leader.value_or("")};
  for (const support::ViewPeer& peer : view.peers) others.insert(peer.id);
  others.erase(id);
  std::string ids;
  for (const std::string& other : others) ids.append(other).push_back('\n');
  return health_hash(ids);
}

}  // namespace

void RejoinDesk::note_removal(const std::string& id) {
  const detail::MutexLock lock(shared_->mutex);
  shared_->removals_ms[id] = node_.steady_ms();
}

bool RejoinDesk::is_at_address(const support::ViewPeer& member, const PeerHealth& peer,
                               bool is_dialing) {
  if (member.connected == true && !peer.rejoin && !peer.is_rolled_back &&
      peer.place != health_hash("")) {
    sightings_[member.id] = {peer.place, member.address};
  }
  // A member that has moved may still dial its peers, whose files keep its old address.
  const auto seen = sightings_.find(member.id);
  const uint64_t listed = health_hash(member.address);
  const bool was_elsewhere = seen != sightings_.end() && seen->second.address == member.address &&
                             seen->second.place != 0 && seen->second.place != listed;
  if (peer.place == listed) return !was_elsewhere;
  return peer.has_answered || peer.place == 0 || !is_dialing;
}

void RejoinDesk::examine(const support::ClusterView& view, PeerReports& peers, bool is_dialing) {
  const int64_t now_ms = node_.steady_ms();
  const detail::MutexLock lock(shared_->mutex);
  std::erase_if(shared_->removals_ms, [&](const auto& removal) {
    return now_ms - removal.second > kRemovalTakesMs && peer_named(view, removal.first) != nullptr;
  });
  for (auto& [id, peer] : peers) {
    const support::ViewPeer* const member = peer_named(view, id);
    peer.is_at_address = member != nullptr && is_at_address(*member, peer, is_dialing);
    if (!peer.rejoin) continue;
    const uint64_t ticket = peer.rejoin->ticket.value_or(kAnyTicket);
    peer.may_be_added = !shared_->removals_ms.contains(id) &&
                        (ticket == kAnyTicket || ticket == ticket_for(id, view));
  }
}

std::vector<RejoinAnswer> RejoinDesk::answer(const Arbiter& arbiter, const ClusterHealth& cluster) {
  std::vector<RejoinAnswer> answers;
  for (const auto& [id, peer] : cluster.peers) {
    if (!peer.rejoin || answers.size() == kMostAnswers) continue;
    answers.push_back(peer.rejoin->has_moved_files ? advance(arbiter, cluster, id)
                                                   : consent(arbiter, cluster, id));
  }
  return answers;
}

RejoinAnswer RejoinDesk::consent(const Arbiter& arbiter, const ClusterHealth& cluster,
                                 const std::string& id) {
  const uint64_t process = cluster.peers.at(id).process;
  const bool awaits_other =
      !agreed_id_.empty() && agreed_id_ != id && node_.steady_ms() - agreed_ms_ < kAgreementLastsMs;
  Verdict verdict = arbiter.consent(id, awaits_other);
  if (!verdict) return {process, false, false, std::move(verdict.obstacle), 0};
  if (std::exchange(agreed_id_, id) != id) {
    log_.log(engine::LogLevel::kWarning, id + " cannot use its data, and may replace itself");
  }
  agreed_ms_ = node_.steady_ms();
  const support::ViewPeer* const member = peer_named(cluster.view, id);
  KVHOST_ASSERT(member != nullptr, "an unknown peer may replace itself");
  return {process, true, member->vote == "never", member->address, 0};
}

RejoinAnswer RejoinDesk::advance(const Arbiter& arbiter, const ClusterHealth& cluster,
                                 const std::string& id) {
  if (agreed_id_ == id) agreed_id_.clear();
  const PeerHealth& member = cluster.peers.at(id);
  const RejoinRequest& request = member.rejoin.value_or(RejoinRequest());
  const auto reply = [&](std::string text, uint64_t ticket) {
    return RejoinAnswer{member.process, false, false, short_reason(std::move(text)), ticket};
  };
  const uint64_t held = request.ticket.value_or(0);
  const support::ViewPeer* const listed = peer_named(cluster.view, id);
  if (listed == nullptr) {
    const Verdict verdict = arbiter.addition(id);
    if (!verdict) return reply(verdict.obstacle, member.may_be_added ? held : 0);
    return reply(change_members(id, member, /*removes=*/false), held);
  }
  if (listed->connected == true && member.is_at_address) joining_process_ = member.process;
  if (listed->instance == request.instance || joining_process_ == member.process) {
    return reply("it is receiving the cluster's data", held);
  }
  if (const Verdict verdict = arbiter.removal(id); !verdict) return reply(verdict.obstacle, held);
  const uint64_t ticket = ticket_for(id, cluster.view);
  if (!member.may_be_added) return reply("the leader is about to change the members", ticket);
  return reply(change_members(id, member, /*removes=*/true), ticket);
}

std::string RejoinDesk::change_members(const std::string& id, const PeerHealth& member,
                                       bool removes) {
  const int64_t now_ms = node_.steady_ms();
  detail::MutexLock lock(shared_->mutex);
  if (shared_->is_in_flight) busy_ms_ = now_ms;
  if (const std::optional<Status> outcome = std::exchange(shared_->outcome, std::nullopt)) {
    failure_ = *outcome;
    failure_ ? backoff_.reset() : backoff_.fail(now_ms);
  }
  std::string state = failure_ ? "the leader is changing the members" : failure_.message();
  if (member.heard_ms <= busy_ms_ || backoff_.waits(now_ms)) return state;
  shared_->is_in_flight = true;
  lock.unlock();
  busy_ms_ = now_ms;
  const RejoinRequest& request = member.rejoin.value_or(RejoinRequest());
  const boost::json::object arguments =
      removes ? boost::json::object{{"node", id}, {"keep_quorum", true}}
              : boost::json::object{
                    {"node", id}, {"address", request.address}, {"learner", request.is_learner}};
  const std::string line = (removes ? "removing " : "adding ") + id + ", which replaces itself" +
                           (failure_ ? "" : "; the last attempt failed: " + failure_.message());
  if (std::exchange(logged_, line) != line) log_.log(engine::LogLevel::kWarning, line);
  ordering_.command(internal_call(monotonic_ns() + kChangePatienceNs), removes ? "remove" : "add",
                    boost::json::serialize(arguments),
                    [shared = shared_](const Result<std::string>& result) {
                      const detail::MutexLock ended(shared->mutex);
                      shared->is_in_flight = false;
                      shared->outcome = result.status();
                    });
  return state;
}

}  // namespace kvhost::host
