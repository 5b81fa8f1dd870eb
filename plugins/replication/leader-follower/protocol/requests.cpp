#include "protocol/requests.hpp"

#include <string>

namespace kvhost::leader_follower {
namespace {

constexpr Nanos kRetryPause = 10 * kMillisecond;
constexpr std::size_t kMaxHeld = 100'000;
constexpr std::size_t kRememberedRequests = 1 << 16;

}  // namespace

void Requests::hold(Held held, Actions& out) {
  if (held_.size() >= kMaxHeld) {
    return held.refuse(Status(StatusCode::OVERLOADED, "too many requests are waiting for a leader"),
                       out);
  }
  held_.push_back(std::move(held));
}

std::vector<Held> Requests::take_expired(Nanos now) {
  std::vector<Held> expired;
  std::erase_if(held_, [&](Held& held) {
    if (now < held.until) return false;
    expired.push_back(std::move(held));
    return true;
  });
  return expired;
}

Status Requests::no_leader(NodeKey leader) const {
  if (leader != 0 && leader != peers_.self()) {
    const Peer* const peer = peers_.find(leader);
    Status refusal(StatusCode::NOT_LEADER, "the leader is " + peers_.name_of(leader));
    if (peer == nullptr || peer->hello.advertise.empty()) return refusal;
    return refusal.with_message(refusal.message() + " at " + peer->hello.advertise)
        .with(KVH_DETAIL_LEADER, peer->hello.advertise);
  }
  return {StatusCode::NOT_LEADER, "no leader is known to " + settings_.node_id};
}

bool Requests::forward(Held& held, NodeKey leader, Nanos now, Actions& out) {
  if (held.origin.peer != 0) {
    held.refuse(no_leader(leader), out);
    return true;
  }
  if (!log_.is_member() || !peers_.is_usable(leader)) return false;
  if (applier_.is_stalled() && held.kind == ForwardKind::kBarrier) return false;
  if (!settings_.forwards && !held.reads_on_follower) {
    held.refuse(no_leader(leader), out);
    return true;
  }
  Forward message;
  message.request = next_request_++;
  message.kind = held.kind;
  message.read_level = held.level;
  message.timeout_ns = held.deadline > now ? held.deadline - now : 0;
  message.batches = held.batches;
  forwarded_[message.request] = {leader, std::move(held)};
  out.send(leader, std::move(message));
  return true;
}

bool Requests::is_new(NodeKey from, uint64_t request) {
  auto& seen = peers_.all()[from].seen_requests;
  if (!seen.insert(request).second) return false;
  if (seen.size() > kRememberedRequests) seen.erase(seen.begin());
  return true;
}

void Requests::on_forward_reply(NodeKey from, ForwardReply& message, Nanos now, Actions& out) {
  const auto at = forwarded_.find(message.request);
  if (at == forwarded_.end() || at->second.to != from) return;
  Held held = std::move(at->second.held);
  forwarded_.erase(at);
  if (message.status.code() == StatusCode::NOT_LEADER) {
    if (now < held.until) {
      held.not_before = now + kRetryPause;
      held_.push_back(std::move(held));
      return;
    }
    // Clients take NOT_LEADER for the word of a node that does not forward.
    message.status =
        Status(StatusCode::NO_QUORUM, "leadership is changing: " + message.status.message());
  }
  Answer whole{held.origin,   held.kind,      std::move(message.status),
               message.index, message.now_ms, std::move(message.outcomes)};
  if (held.kind == ForwardKind::kBarrier && whole.status.is_ok()) {
    // The leader's state is at the index; this node's must get there before it serves.
    granted_.push_back({message.index, held.deadline, std::move(whole)});
    return;
  }
  out.answers.push_back(std::move(whole));
}

void Requests::peer_down(NodeKey key, Nanos now, Actions& out) {
  // Whether the leader carried out what was forwarded to it cannot be known any more.
  for (auto sent = forwarded_.begin(); sent != forwarded_.end();) {
    if (sent->second.to != key) {
      ++sent;
      continue;
    }
    Held held = std::move(sent->second.held);
    sent = forwarded_.erase(sent);
    if (held.kind == ForwardKind::kBarrier) {
      held.start_waiting(now, settings_.hold_limit);
      held_.push_back(std::move(held));
    } else {
      held.refuse(
          Status(StatusCode::OUTCOME_UNKNOWN, "the connection to " + peers_.name_of(key) +
                                                  " was lost while it was executing the request"),
          out);
    }
  }
}

void Requests::serve_reads(Nanos now, Actions& out) {
  std::erase_if(granted_, [&](Granted& granted) {
    if (applier_.applied_index() < granted.index && now < granted.deadline) return false;
    if (applier_.applied_index() < granted.index) {
      granted.answer.status =
          Status(StatusCode::NO_QUORUM, settings_.node_id + " did not apply index " +
                                            std::to_string(granted.index) + " before the deadline");
    }
    out.answers.push_back(std::move(granted.answer));
    return true;
  });
}

void Requests::expire_forwarded(Nanos now, Actions& out) {
  for (auto sent = forwarded_.begin(); sent != forwarded_.end();) {
    const Held& held = sent->second.held;
    if (now < held.deadline) {
      ++sent;
      continue;
    }
    const bool is_read = held.kind == ForwardKind::kBarrier;
    held.refuse(Status(is_read ? StatusCode::NO_QUORUM : StatusCode::OUTCOME_UNKNOWN,
                       "the leader " + peers_.name_of(sent->second.to) +
                           " did not respond before the deadline"),
                out);
    sent = forwarded_.erase(sent);
  }
}

}  // namespace kvhost::leader_follower
