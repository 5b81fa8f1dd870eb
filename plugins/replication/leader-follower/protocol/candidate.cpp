#include "protocol/candidate.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::leader_follower {

uint64_t Candidate::highest_counter() const {
  uint64_t highest = 0;
  for (const auto& [key, grant] : grants_) highest = std::max(highest, grant.promised.counter);
  return highest;
}

Status Candidate::timeout_error() const {
  const uint32_t needed = log_.members().promotion_quorum();
  std::string reasons;
  uint32_t granted = 0;
  for (const auto& [key, grant] : grants_) {
    if (grant.is_granted) ++granted;
    if (!grant.reason.empty()) reasons += "; " + grant.reason;
  }
  return Status(StatusCode::NO_QUORUM,
                "the promotion needs " + count_text(needed, "vote") + " but received " +
                    std::to_string(granted) + reasons +
                    "; if the other nodes are permanently lost, promote with --force");
}

// Those that have granted, too: the last leader among them resumes its office when it hears of no
// candidate any more.
void Candidate::ask_for_grants(Nanos now, Actions& out) {
  asked_ = now;
  for (const auto& [key, peer] : peers_.all()) {
    if (!peer.is_usable && !(peer.is_newcomer() && counts_newcomers())) continue;
    out.send(key, GrantAsk{epoch_, resume_of_});
  }
}

void Candidate::tick(Nanos now, Actions& out) {
  if (now - asked_ < settings_.heartbeat) return;
  ask_for_grants(now, out);
  if (source_ != 0 && now - fetched_ >= settings_.resend_after) fetch(now, out);
}

Candidate::Verdict Candidate::on_promise_durable(Nanos now, Actions& out) {
  is_promised_ = true;
  GrantReply own;
  own.epoch = epoch_;
  own.is_granted = true;
  own.last = log_.durable_position();
  own.base_index = log_.base().index;
  grants_[peers_.self()] = std::move(own);
  return consider_grants(now, out);
}

Candidate::Verdict Candidate::on_grant_reply(NodeKey from, const GrantReply& message, Nanos now,
                                             Actions& out) {
  if (message.epoch != epoch_) return {};
  const bool had_granted = std::exchange(grants_[from], message).is_granted;
  if (message.is_granted) return consider_grants(now, out);
  if (resume_of_.counter != 0 && message.accepted > resume_of_) {
    state_.reign = {};
    storage_.put_state(out);
    return {Verdict::kLost,
            Status(StatusCode::CONFLICT, peers_.name_of(message.accepted.node) +
                                             " has become the leader in the meantime")};
  }
  if (message.promised <= epoch_) return {};
  if (had_granted) {
    // Whoever came later may have more of the others: outbidding each other would let nobody serve.
    leadership_.leaderless_since = now;
    return {Verdict::kLost, Status(StatusCode::CONFLICT, "a concurrent promotion of " +
                                                             peers_.name_of(message.promised.node) +
                                                             " took precedence")};
  }
  // Somebody was promised more. An operator's word outbids it; the last leader does so only while
  // no other has led, which the others judge.
  return {Verdict::kOutbid};
}

bool Candidate::has_grants() const {
  const auto all = log_.deciding();
  const bool counts_all = counts_newcomers();
  return std::all_of(all.begin(), all.end(), [&](const Members* members) {
    const auto count =
        std::count_if(members->nodes.begin(), members->nodes.end(), [&](const Member& member) {
          const auto grant = grants_.find(member.key());
          // Only a newcomer's log ends at index 0.
          return grant != grants_.end() && grant->second.is_granted &&
                 (counts_all || grant->second.last.index != 0);
        });
    return static_cast<uint32_t>(count) >= members->promotion_quorum();
  });
}

// Until enough others have joined the leader that began this life of the cluster to make another
// one, it takes the grants of those that have not: they wait for a checkpoint, and for that
// somebody must lead. Such a node has acknowledged nothing that could be missed, and after its
// promise joins no leader of a lower epoch. For nobody else: only that leader knows all who have
// acknowledged anything to it, and refuses one that comes back emptied.
bool Candidate::counts_newcomers() const {
  const std::size_t joined = state_.known.size() + 1;
  return joined < log_.members().promotion_quorum() && state_.reign.counter != 0;
}

Candidate::Verdict Candidate::consider_grants(Nanos now, Actions& out) {
  if (!is_promised_ || source_ != 0 || !has_grants()) return {};
  storage_.flush_appends(out);
  NodeKey best = peers_.self();
  LogPosition last = log_.last();
  for (const auto& [key, grant] : grants_) {
    if (grant.is_granted && grant.last > last) {
      best = key;
      last = grant.last;
    }
  }
  if (best == peers_.self()) {
    // The copied log may have revealed this node's removal.
    if (!log_.is_member()) return {Verdict::kRemoved};
    // What was copied is durable first.
    return {storage_.durable_index() < log_.last_index() ? Verdict::kAwaitsJournal : Verdict::kWon};
  }
  if (grants_[best].base_index > log_.last_index()) {
    return {Verdict::kLost,
            Status(StatusCode::CONFLICT,
                   settings_.node_id + " is too far behind to catch up from the log of " +
                       peers_.name_of(best) + "; instead, promote " + peers_.name_of(best))};
  }
  source_ = best;
  goal_ = last;
  asked_from_ = log_.last();
  fetch(now, out);
  return {};
}

void Candidate::fetch(Nanos now, Actions& out) {
  KVHOST_INVARIANT(is_promised_ && source_ != peers_.self(),
                   "a candidate copies a log before its promise is durable, or from itself");
  fetched_ = now;
  out.send(source_, FetchAsk{epoch_, asked_from_});
}

Candidate::Verdict Candidate::on_fetch_reply(NodeKey from, FetchReply& message, Nanos now,
                                             Actions& out) {
  if (message.epoch != epoch_ || source_ != from || message.prev != asked_from_) {
    return {};
  }
  if (!message.is_there) {
    const uint64_t asked = message.prev.index;
    const uint64_t lower = std::max(std::min(message.hint, asked - std::min<uint64_t>(asked, 1)),
                                    std::min(log_.commit_index(), asked));
    const auto epoch = log_.epoch_at(lower);
    if (message.base_index > asked || lower >= asked || !epoch) {
      return {Verdict::kLost, Status(StatusCode::CONFLICT,
                                     settings_.node_id + " cannot copy the log of " +
                                         peers_.name_of(from) + " from " + to_string(message.prev) +
                                         " onwards; instead, promote " + peers_.name_of(from))};
    }
    asked_from_ = {*epoch, lower};
    fetch(now, out);
    return {};
  }
  const auto matched = log_.merge(peers_.name_of(from), message.prev.index, message.entries, out);
  if (!matched) return {Verdict::kDiverged, matched.error()};
  asked_from_ = {log_.epoch_at(*matched).value_or(Epoch{}), *matched};
  if (asked_from_ < goal_) {
    fetch(now, out);
    return {};
  }
  storage_.flush_appends(out);
  source_ = 0;
  Verdict verdict = consider_grants(now, out);
  // New members may have come to light.
  if (verdict.kind == Verdict::kUndecided || verdict.kind == Verdict::kAwaitsJournal) {
    ask_for_grants(now, out);
  }
  return verdict;
}

}  // namespace kvhost::leader_follower
