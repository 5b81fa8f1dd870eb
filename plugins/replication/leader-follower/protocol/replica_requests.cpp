// Requests: proposals and read barriers, here or forwarded to the leader.
#include <algorithm>
#include <utility>

#include "kvhost/abi/replication.h"
#include "kvhost/size_text.hpp"
#include "protocol/replica.hpp"

namespace kvhost::leader_follower {
namespace {

constexpr Nanos kRetryPause = 10 * kMillisecond;
constexpr std::size_t kMaxHeld = 100'000;
constexpr std::size_t kRememberedRequests = 1 << 16;

}  // namespace

void Replica::propose(Origin origin, Nanos deadline, std::vector<DraftPayload> batches, Nanos now,
                      Actions& out) {
  Held held;
  held.origin = origin;
  held.deadline = deadline;
  held.until = std::min(deadline, now + settings_.hold_limit);
  held.batches = std::move(batches);
  if (held_.empty() && begin(held, now, out)) return;
  if (held_.size() >= kMaxHeld) {
    return refuse(
        held, Status(StatusCode::OVERLOADED, "too many requests are waiting for a leader"), out);
  }
  held_.push_back(std::move(held));
}

void Replica::read(Origin origin, uint32_t level, Nanos deadline, Nanos now, Actions& out) {
  Held held;
  held.origin = origin;
  held.kind = ForwardKind::kBarrier;
  held.level = level;
  held.deadline = deadline;
  held.until = std::min(deadline, now + settings_.hold_limit);
  if (held_.empty() && begin(held, now, out)) return;
  if (held_.size() >= kMaxHeld) {
    return refuse(
        held, Status(StatusCode::OVERLOADED, "too many requests are waiting for a leader"), out);
  }
  held_.push_back(std::move(held));
}

void Replica::begin_held(Nanos now, Actions& out) {
  if (held_.empty()) return;
  std::deque<Held> waiting;
  waiting.swap(held_);
  for (auto& held : waiting) {
    if (held.not_before > now || !begin(held, now, out)) held_.push_back(std::move(held));
  }
}

// True when the request went on its way, or was refused.
bool Replica::begin(Held& held, Nanos now, Actions& out) {
  if (has_failed_) {
    refuse(held, Status(StatusCode::READ_ONLY, "the node's journal has failed"), out);
    return true;
  }
  if (role_ != Role::kLeader) {
    if (held.origin.peer != 0) {
      refuse(held, no_leader(), out);
      return true;
    }
    if (!is_member() || (is_stalled_ && held.kind == ForwardKind::kBarrier)) return false;
    const auto leader = peers_.find(leader_);
    if (leader == peers_.end() || !leader->second.is_usable) return false;
    if (!settings_.forwards) {
      refuse(held, no_leader(), out);
    } else {
      forward(std::move(held), now, out);
    }
    return true;
  }
  if (!is_serving() || (transfer_ && transfer_->held_since != 0)) return false;
  if (held.origin.peer != 0 && !members().contains(held.origin.peer)) {
    refuse(held,
           Status(StatusCode::NO_QUORUM,
                  name_of(held.origin.peer) + " is not a member of the cluster"),
           out);
    return true;
  }
  if (is_stalled_ && !is_promise_durable()) return false;
  if (is_stalled_ && (held.kind == ForwardKind::kPropose || !has_acknowledged_writes())) {
    // Another member may be about to take over.
    if (members().count() > 1) return false;
    refuse(held, Status(StatusCode::CORRUPTION, stall_message()), out);
    return true;
  }
  if (held.kind == ForwardKind::kBarrier) {
    if (held.level != KVH_READ_LINEARIZABLE) {
      out.answers.push_back({held.origin, held.kind, {}, acknowledged_index(), 0, {}});
    } else if (!reads_are_linearizable()) {
      refuse(
          held,
          Status(StatusCode::NOT_SUPPORTED,
                 "write_quorum " + std::to_string(members().write_quorum()) + " plus read_quorum " +
                     std::to_string(members().read_quorum()) +
                     " does not exceed the cluster size of " + std::to_string(members().count()) +
                     ", so a read could miss the latest writes; use read level leader or local"),
          out);
    } else {
      readings_.push_back({held.origin, held.deadline, next_round_, std::nullopt});
    }
    return true;
  }
  order_batches(held, now, out);
  return true;
}

void Replica::order_batches(Held& held, Nanos now, Actions& out) {
  if (now >= held.deadline) {
    return refuse(held,
                  Status(StatusCode::DEADLINE_EXCEEDED,
                         "the deadline passed before the batch was added to the log"),
                  out);
  }
  if (!has_write_quorum(now)) {
    ++counters_.quorum_failures;
    return refuse(held, Status(StatusCode::NO_QUORUM, obstacle(now)), out);
  }
  if (is_backlog_full()) {
    return refuse(
        held,
        Status(StatusCode::OVERLOADED, rounded_size_text(log_.memory_bytes()) +
                                           " of writes are waiting to be replicated or applied"),
        out);
  }
  out.accepted.push_back({held.origin, log_.last_index() + 1, held.batches.size()});
  for (auto& batch : held.batches) order(EntryKind::kBatch, std::move(batch));
  last_ordered_ = now;
}

void Replica::forward(Held held, Nanos now, Actions& out) {
  Forward message;
  message.request = next_request_++;
  message.kind = held.kind;
  message.read_level = held.level;
  message.timeout_ns = held.deadline > now ? held.deadline - now : 0;
  message.batches = held.batches;
  forwarded_to_[message.request] = leader_;
  forwarded_[message.request] = std::move(held);
  send(leader_, std::move(message), out);
}

void Replica::forwarded(NodeKey from, Forward request, Nanos now, Actions& out) {
  Peer& peer = peers_[from];
  if (!peer.seen_requests.insert(request.request).second) return;
  if (peer.seen_requests.size() > kRememberedRequests) {
    peer.seen_requests.erase(peer.seen_requests.begin());
  }
  const Origin origin{from, request.request};
  const Nanos deadline = now + std::min<Nanos>(request.timeout_ns, 24 * 3600 * kSecond);
  if (request.kind == ForwardKind::kPropose) {
    propose(origin, deadline, std::move(request.batches), now, out);
  } else if (request.kind == ForwardKind::kBarrier) {
    read(origin, request.read_level, deadline, now, out);
  }
}

void Replica::on_forward_reply(NodeKey from, ForwardReply message, Nanos now, Actions& out) {
  const auto at = forwarded_.find(message.request);
  if (at == forwarded_.end() || forwarded_to_[message.request] != from) return;
  Held held = std::move(at->second);
  forwarded_.erase(at);
  forwarded_to_.erase(message.request);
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

void Replica::refuse(const Held& held, Status status, Actions& out) {
  answer(held.origin, held.kind, std::move(status), out);
}

void Replica::answer(Origin origin, ForwardKind kind, Status status, Actions& out) {
  out.answers.push_back({origin, kind, std::move(status), 0, 0, {}});
}

Status Replica::no_leader() const {
  if (leader_ != 0 && leader_ != self_) {
    const auto at = peers_.find(leader_);
    const std::string where = at == peers_.end() || at->second.hello.advertise.empty()
                                  ? ""
                                  : " at " + at->second.hello.advertise;
    return {StatusCode::NOT_LEADER, "the leader is " + name_of(leader_) + where};
  }
  return {StatusCode::NOT_LEADER, "no leader is known to " + settings_.node_id};
}

// Words for an administrator whose command only a leader that serves can carry out.
std::string Replica::why_not_serving(Nanos now) const {
  const std::string why = obstacle(now);
  return why.empty() ? settings_.node_id + " is no longer the leader" : why;
}

std::string Replica::obstacle(Nanos now) const {
  if (has_failed_) return "the node's journal has failed";
  if (is_to_form()) {
    const std::string conflict = formation_.conflict();
    return conflict.empty() ? formation_.awaited() : conflict;
  }
  if (is_fresh())
    return "this node has not joined a cluster yet: it is waiting for a checkpoint from a leader";
  if (!is_member()) {
    return settings_.node_id +
           " is not a member of the cluster: it was removed, or has not finished joining";
  }
  if (is_stalled_) return stall_message();
  if (role_ == Role::kCandidate)
    return "this node is being promoted and is waiting for the other nodes' votes";
  if (role_ == Role::kFollower) {
    return leader_ != 0 ? "" : "no leader is known: promote a node with `kvctl cluster promote`";
  }
  if (!has_write_quorum(now)) {
    return "fewer than write_quorum = " + std::to_string(members().write_quorum()) +
           " nodes can be reached";
  }
  if (!is_serving()) return "the new leader has not committed its first entry yet";
  return {};
}

// ---- linearizable reads: a round among R nodes serves all that came before it began. Where none
// of them has promised a later epoch, no later leader has acknowledged anything, as W nodes would
// have promised it.

// A write is acknowledged, and shown by other nodes, once it is applied here; those of earlier
// leaders lie below the first entry of this one. What is ordered beyond that may wait for a quorum,
// or for room on a disk, and reads do not.
uint64_t Replica::acknowledged_index() const {
  // Whoever wrote may have heard of it before this thread has.
  const uint64_t applied = settings_.applied ? settings_.applied() : 0;
  return std::max({applied, applied_, is_stalled_ ? 0 : first_of_epoch_ - 1});
}

void Replica::ask_positions(Nanos now, Actions& out) {
  if (readings_.empty()) return;
  if (!round_) {
    const bool any = std::any_of(readings_.begin(), readings_.end(),
                                 [](const Reading& reading) { return !reading.awaited; });
    if (!any) return;
    round_ = Round{next_round_++, 0, acknowledged_index(), {self_}};
  }
  if (round_->asked == 0 || now - round_->asked >= settings_.heartbeat) {
    round_->asked = now;
    for (const auto& [key, peer] : peers_) {
      if (!peer.is_usable || round_->answers.contains(key)) continue;
      send(key, PositionAsk{epoch_, round_->number}, out);
    }
  }
  if (!has_read_quorum()) return;
  for (auto& reading : readings_) {
    if (!reading.awaited && reading.round <= round_->number) reading.awaited = round_->index;
  }
  round_.reset();
  ask_positions(now, out);
}

bool Replica::has_read_quorum() const {
  const auto all = deciding();
  return std::all_of(all.begin(), all.end(), [&](const Members* members) {
    const auto count = std::count_if(round_->answers.begin(), round_->answers.end(),
                                     [&](NodeKey key) { return members->contains(key); });
    return static_cast<uint32_t>(count) >= members->read_quorum();
  });
}

void Replica::on_position_reply(NodeKey from, const PositionReply& message, Nanos now,
                                Actions& out) {
  if (message.promised > state_.promised) {
    leaderless_since_ = now;
    return adopt(message.promised, out);
  }
  if (role_ != Role::kLeader || !round_ || message.round != round_->number) return;
  // Round numbers start again in each run, so a late reply to an earlier run may carry this one.
  if (message.promised != epoch_) return;
  round_->answers.insert(from);
}

void Replica::serve_reads(Nanos now, Actions& out) {
  std::erase_if(granted_, [&](Granted& granted) {
    if (applied_ < granted.index && now < granted.deadline) return false;
    if (applied_ < granted.index) {
      granted.answer.status =
          Status(StatusCode::NO_QUORUM, settings_.node_id + " did not apply index " +
                                            std::to_string(granted.index) + " before the deadline");
    }
    out.answers.push_back(std::move(granted.answer));
    return true;
  });
  while (!readings_.empty() && readings_.front().awaited &&
         applied_ >= *readings_.front().awaited) {
    const Reading& reading = readings_.front();
    out.answers.push_back({reading.origin, ForwardKind::kBarrier, {}, *reading.awaited, 0, {}});
    readings_.pop_front();
  }
}

void Replica::refuse_reads(const Status& status, Actions& out) {
  for (const auto& reading : readings_) answer(reading.origin, ForwardKind::kBarrier, status, out);
  readings_.clear();
  round_.reset();
}

void Replica::requests_tick(Nanos now, Actions& out) {
  std::erase_if(held_, [&](const Held& held) {
    if (now < held.until) return false;
    ++counters_.quorum_failures;
    const std::string why = obstacle(now);
    refuse(held,
           Status(StatusCode::NO_QUORUM,
                  why.empty() ? "the leader " + name_of(leader_) + " did not accept the request"
                              : why),
           out);
    return true;
  });
  std::erase_if(readings_, [&](const Reading& reading) {
    if (now < reading.deadline) return false;
    ++counters_.quorum_failures;
    answer(reading.origin, ForwardKind::kBarrier,
           Status(StatusCode::NO_QUORUM,
                  "fewer than read_quorum = " + std::to_string(members().read_quorum()) +
                      " nodes responded, or their latest entries were not committed in time"),
           out);
    return true;
  });
  if (readings_.empty()) round_.reset();
  for (auto sent = forwarded_.begin(); sent != forwarded_.end();) {
    const Held& held = sent->second;
    if (now < held.deadline) {
      ++sent;
      continue;
    }
    const bool is_read = held.kind == ForwardKind::kBarrier;
    refuse(held,
           Status(is_read ? StatusCode::NO_QUORUM : StatusCode::OUTCOME_UNKNOWN,
                  "the leader " + name_of(forwarded_to_[sent->first]) +
                      " did not respond before the deadline"),
           out);
    forwarded_to_.erase(sent->first);
    sent = forwarded_.erase(sent);
  }
}

}  // namespace kvhost::leader_follower
