#include "protocol/replica.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::leader_follower {
namespace {

constexpr Nanos kCutInterval = 1 * kSecond;
// A cut costs two syncs: it must be worth them.
constexpr uint64_t kSmallestCut = 16;
// Entries go to the journal together while they have no more bytes than this.
constexpr uint64_t kAppendBytes = uint64_t{64} << 20;

template <typename... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <typename... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

}  // namespace

Replica::Replica(ReplicaSettings settings, Recovered recovered)
    : settings_(std::move(settings)),
      self_(node_key(settings_.node_id)),
      state_(std::move(recovered.state)),
      next_request_(settings_.seed | 1) {
  if (is_fresh()) state_.base.members = settings_.members;
  log_.reset(state_.base.position);
  last_stamp_ms_ = state_.base.now_ms;
  reset_configs();
  handed_out_ = applied_ = recovered.applied;
  commit_ = std::max(applied_, state_.base.position.index);
  durable_ = log_.last_index();
  accepted_ = epoch_ = std::max(log_.last().epoch, state_.reign);
  is_advancing_ = state_.forced_at != 0;
  for (auto& entry : recovered.entries) restore(std::move(entry));
}

void Replica::restore(Entry entry) {
  last_stamp_ms_ = std::max(last_stamp_ms_, entry.now_ms());
  if (entry.kind() == EntryKind::kBatch) last_batch_ = entry.index;
  accepted_ = epoch_ = std::max(accepted_, entry.epoch());
  durable_ = entry.index;
  note_config(entry);
  log_.append(std::move(entry));
  log_.forget_below(durable_, settings_.memory_bytes);
}

// ---- inputs

void Replica::start(Nanos now, Actions& out) {
  leaderless_since_ = now;
  maybe_form(now, out);
  settle(now, out);
}

void Replica::tick(Nanos now, Actions& out) {
  if (has_failed_) return;
  if (role_ == Role::kLeader) lead_tick(now);
  candidacy_tick(now, out);
  change_tick(now, out);
  hand_over(now, out);
  transfer_tick(now, out);
  requests_tick(now, out);
  maybe_form(now, out);
  if (role_ == Role::kFollower && leader_ != 0 && now - leader_heard_ > settings_.peer_timeout) {
    leader_ = 0;
    leaderless_since_ = now;
    out.role_changed = true;
  }
  if (now / kCutInterval != (now - std::min(now, settings_.heartbeat)) / kCutInterval) {
    cut_log(now, out);
  }
}

void Replica::settle(Nanos now, Actions& out) {
  if (has_failed_) return;
  begin_held(now, out);
  flush_appends(out);
  if (role_ == Role::kLeader) advance_commit(now, out);
  finish_force(out);
  emit_applies(out);
  if (role_ == Role::kLeader) {
    for (auto& [key, peer] : peers_) feed(key, peer, now, out);
    ask_positions(now, out);
  }
  serve_reads(now, out);
  acknowledge(now, out);
  flush_appends(out);
  log_.forget_below(std::min(applied_, durable_), settings_.memory_bytes);
  // A follower that cannot apply its backlog yet must still be able to take further entries.
  if (role_ != Role::kLeader && handed_out_ == applied_ && is_backlog_full()) {
    log_.forget_below(durable_, settings_.memory_bytes);
  }
}

void Replica::peer_up(const PeerHello& hello, Nanos now, Actions& out) {
  const NodeKey key = hello.key();
  Peer& peer = peers_[key];
  const bool is_learner = peer.is_learner;
  peer = Peer{};
  peer.is_learner = is_learner;
  peer.hello = hello;
  peer.is_up = true;
  peer.last_heard = now;
  peer.next = log_.last_index() + 1;
  const bool is_ours = hello.incarnation != 0 && hello.incarnation == state_.incarnation;
  if (is_fresh()) formation_.greeted(hello, now);
  if (is_ours && (is_learner || decides(key)) && remember(peer)) {
    after(put_state(out), [this, key, identity = hello.identity](Nanos, Actions&) {
      auto at = peers_.find(key);
      if (at != peers_.end() && at->second.hello.identity == identity) at->second.is_usable = true;
    });
  } else {
    peer.is_usable = is_ours;
  }
  if (candidacy_) candidacy_->asked = 0;
  maybe_form(now, out);
}

void Replica::peer_down(NodeKey key, Nanos now, Actions& out) {
  const auto at = peers_.find(key);
  if (at == peers_.end()) return;
  at->second.is_up = at->second.is_usable = false;
  at->second.reading_ticket = 0;
  // Whether the leader carried out what was forwarded to it cannot be known any more.
  for (auto sent = forwarded_to_.begin(); sent != forwarded_to_.end();) {
    if (sent->second != key) {
      ++sent;
      continue;
    }
    Held held = std::move(forwarded_.at(sent->first));
    forwarded_.erase(sent->first);
    sent = forwarded_to_.erase(sent);
    if (held.kind == ForwardKind::kBarrier) {
      held.until = std::min(held.deadline, now + settings_.hold_limit);
      held_.push_back(std::move(held));
    } else {
      refuse(
          held,
          Status(StatusCode::OUTCOME_UNKNOWN, "the connection to " + name_of(key) +
                                                  " was lost while it was executing the request"),
          out);
    }
  }
  if (leader_ == key && role_ == Role::kFollower) {
    leader_ = 0;
    leaderless_since_ = now;
    out.role_changed = true;
  }
}

void Replica::receive(NodeKey from, Message message, Nanos now, Actions& out) {
  const auto at = peers_.find(from);
  if (has_failed_ || at == peers_.end() || !counts(at->second, message)) return;
  at->second.last_heard = now;
  std::visit(Overloaded{
                 [&](Append& m) { on_append(from, std::move(m), now, out); },
                 [&](AppendReply& m) { on_append_reply(from, m, now, out); },
                 [&](GrantAsk& m) { on_grant_ask(from, m, now, out); },
                 [&](GrantReply& m) { on_grant_reply(from, m, now, out); },
                 [&](FetchAsk& m) { on_fetch_ask(from, m, out); },
                 [&](FetchReply& m) { on_fetch_reply(from, std::move(m), now, out); },
                 [&](PositionAsk& m) { on_position_ask(from, m, now, out); },
                 [&](PositionReply& m) { on_position_reply(from, m, now, out); },
                 [&](Forward& m) { forwarded(from, std::move(m), now, out); },
                 [&](ForwardReply& m) { on_forward_reply(from, std::move(m), now, out); },
                 [&](TakeOver& m) {
                   if (m.epoch != epoch_ || role_ != Role::kFollower || is_corrupt()) return;
                   Candidacy candidacy;
                   candidacy.deadline = now + settings_.promotion_timeout;
                   seek_office(std::move(candidacy), now, out);
                 },
                 // Checkpoints are the transfers' business.
                 [&](CheckpointOffer&) {},
                 [&](CheckpointAsk&) {},
                 [&](CheckpointChunk&) {},
                 [&](CheckpointEnd&) {},
             },
             message);
}

// Between a member and a node that has not joined yet promises count, and nothing else.
bool Replica::counts(const Peer& peer, const Message& message) const {
  if (peer.is_usable) return true;
  if (is_fresh() == peer.is_newcomer()) return false;
  return is_fresh()
             ? std::holds_alternative<Append>(message) || std::holds_alternative<GrantAsk>(message)
             : std::holds_alternative<AppendReply>(message) ||
                   std::holds_alternative<GrantReply>(message);
}

void Replica::journal_done(uint64_t sequence, Nanos now, Actions& out) {
  while (!unsynced_.empty() && unsynced_.front().first <= sequence) {
    durable_ = std::max(durable_, unsynced_.front().second);
    owes_ack_ = owes_ack_ || role_ != Role::kLeader;
    unsynced_.pop_front();
  }
  done_sequence_ = std::max(done_sequence_, sequence);
  while (!continuations_.empty() && continuations_.begin()->first <= sequence) {
    const Then then = std::move(continuations_.begin()->second);
    continuations_.erase(continuations_.begin());
    then(now, out);
  }
}

void Replica::log_read(uint64_t ticket, std::vector<Entry> entries, Nanos now, Actions& out) {
  const auto at = tickets_.find(ticket);
  if (at == tickets_.end()) return;
  const auto then = std::move(at->second);
  tickets_.erase(at);
  then(std::move(entries), now, out);
}

void Replica::applied(uint64_t index, Nanos, Actions& out) {
  applied_ = std::max(applied_, index);
  if (state_.stalled_at == 0 || applied_ < state_.stalled_at) return;
  state_.stalled_at = 0;
  put_state(out);
}

// ---- what all parts use

void Replica::push(JournalOp op, Actions& out) {
  flush_appends(out);
  op.sequence = next_sequence_++;
  out.journal.push_back(std::move(op));
}

void Replica::flush_appends(Actions& out) {
  for (auto next = unsent_appends_.begin(); next != unsent_appends_.end();) {
    JournalOp op;
    op.kind = JournalOp::Kind::kAppend;
    op.sequence = next_sequence_++;
    // A journal refuses what is very large.
    uint64_t bytes = 0;
    do {
      bytes += next->payload.bytes.size();
      op.entries.push_back(std::move(*next++));
    } while (next != unsent_appends_.end() && bytes + next->payload.bytes.size() <= kAppendBytes);
    unsynced_.emplace_back(op.sequence, op.entries.back().index);
    out.journal.push_back(std::move(op));
  }
  unsent_appends_.clear();
}

uint64_t Replica::put_state(Actions& out) {
  JournalOp op;
  op.kind = JournalOp::Kind::kPutState;
  op.state = state_.encode();
  push(std::move(op), out);
  return next_sequence_ - 1;
}

void Replica::after(uint64_t sequence, Then then) {
  continuations_.emplace(sequence, std::move(then));
}

void Replica::when_promised(Then then, Nanos now, Actions& out) {
  if (is_promise_durable()) return then(now, out);
  after(promise_sequence_, std::move(then));
}

void Replica::send(NodeKey to, Message message, Actions& out) {
  out.sends.push_back({to, std::move(message)});
}

void Replica::append_entry(Entry entry) {
  last_stamp_ms_ = std::max(last_stamp_ms_, entry.now_ms());
  if (entry.kind() == EntryKind::kBatch) last_batch_ = entry.index;
  note_config(entry);
  unsent_appends_.push_back(entry);
  log_.append(std::move(entry));
}

void Replica::truncate_after(uint64_t index, Actions& out) {
  JournalOp op;
  op.kind = JournalOp::Kind::kTruncateAfter;
  op.index = index;
  push(std::move(op), out);
  log_.truncate_after(index);
  durable_ = std::min(durable_, index);
  verified_ = std::min(verified_, index);
  last_batch_ = std::min(last_batch_, index);
  for (auto& [sequence, last] : unsynced_) last = std::min(last, index);
  std::erase_if(configs_, [&](const Config& config) { return config.index > index; });
  out.members_changed = true;
}

void Replica::adopt(Epoch epoch, Actions& out) {
  if (epoch <= state_.promised) return;
  state_.promised = epoch;
  promise_sequence_ = put_state(out);
  if (role_ == Role::kLeader) become_follower(0, out);
  if (candidacy_ && candidacy_->epoch < epoch) {
    end_candidacy(Status(StatusCode::CONFLICT,
                         "a concurrent promotion of " + name_of(epoch.node) + " took precedence"),
                  out);
  }
}

void Replica::become_follower(NodeKey leader, Actions& out) {
  if (role_ == Role::kLeader) {
    const Status deposed(StatusCode::OUTCOME_UNKNOWN,
                         "leadership changed while the batch was being replicated");
    // What was accepted since the last settle() has no owner yet that could be disowned, and its
    // place in the log may become another leader's.
    for (const auto& accepted : std::exchange(out.accepted, {})) {
      answer(accepted.origin, ForwardKind::kPropose, deposed, out);
    }
    disown_from(commit_ + 1, out);
    refuse_reads(Status(StatusCode::NO_QUORUM, "this node is no longer the leader"), out);
    end_change(Status(StatusCode::OUTCOME_UNKNOWN, "this node is no longer the leader"), out);
    verified_ = 0;
  }
  role_ = Role::kFollower;
  if (leader != 0 && leader != leader_) ++counters_.leader_changes;
  leader_ = leader;
  out.role_changed = true;
}

void Replica::fail(Status why, Actions& out) {
  become_follower(0, out);
  has_failed_ = true;
  if (out.failure.is_ok()) out.failure = std::move(why);
}

void Replica::disown_from(uint64_t index, Actions& out) {
  out.disown_from = std::min(index, out.disown_from.value_or(index));
}

void Replica::reconnect(Actions& out) {
  for (auto& [key, peer] : peers_) peer.is_usable = peer.is_up = false;
  out.greet_anew = true;
}

void Replica::emit_applies(Actions& out) {
  if (is_stalled_ || state_.installing || apply_ticket_ != 0) return;
  if (handed_out_ == 0) {
    // A state must never have a position in a cluster that the journal does not know.
    if (is_fresh() || !is_promise_durable()) return;
    apply_beginning(out);
  }
  const uint64_t until = std::min(commit_, durable_);
  if (handed_out_ < until && handed_out_ + 1 < log_.memory_first()) {
    return read_for_apply(std::min(until, log_.memory_first() - 1), out);
  }
  while (handed_out_ < until) hand_out(log_.at(handed_out_ + 1), out);
}

// Reads one slice at a time, so that a long backlog never has to fit into memory.
void Replica::read_for_apply(uint64_t until, Actions& out) {
  if (handed_out_ > applied_) return;
  const uint64_t ticket = apply_ticket_ = next_ticket_++;
  out.reads.push_back({ticket, handed_out_ + 1, until, settings_.max_append_bytes});
  tickets_[ticket] = [this, ticket](std::vector<Entry> entries, Nanos, Actions& then) {
    if (apply_ticket_ != ticket) return;
    apply_ticket_ = 0;
    if (is_stalled_ || state_.installing) return;
    for (Entry& entry : entries) {
      if (entry.index == handed_out_ + 1) hand_out(std::move(entry), then);
    }
  };
}

void Replica::hand_out(Entry entry, Actions& out) {
  handed_out_ = entry.index;
  if (entry.kind() == EntryKind::kMembers) settle_known(entry, out);
  out.applies.push_back(std::move(entry));
}

// Whoever was removed may come back with another data directory: every node must take it then, or
// those that are left could not agree without the leader.
void Replica::settle_known(const Entry& change, Actions& out) {
  const auto members = Members::decode(change.body());
  if (!members) return;
  const auto before = state_.known;
  std::erase_if(state_.known, [&](const auto& known) {
    return !members->contains(known.first) && !decides(known.first);
  });
  for (auto& [key, identity] : state_.known) {
    // Added again since, as the rest of the log tells. It may have been replaced in between, or
    // this entry is applied anew after a start: whoever has joined is taken, an emptied one is not.
    if (!members->contains(key)) identity = 0;
  }
  for (const auto& [key, peer] : peers_) {
    if (peer.is_usable && decides(key)) remember(peer);
  }
  if (state_.known != before) put_state(out);
}

// True when the peer came with another data directory, or never before.
bool Replica::remember(const Peer& peer) {
  const uint64_t identity = peer.hello.identity;
  return std::exchange(state_.known[peer.hello.key()], identity) != identity;
}

void Replica::reset_configs() { configs_.assign(1, {log_.base().index, state_.base.members}); }

void Replica::note_config(const Entry& entry) {
  if (entry.kind() != EntryKind::kMembers) return;
  auto members = Members::decode(entry.body());
  if (members) configs_.push_back({entry.index, std::move(*members)});
}

bool Replica::was_member(NodeKey key) const {
  const auto before = std::find_if(configs_.rbegin(), configs_.rend(), [&](const Config& config) {
    return config.members != members();
  });
  return before != configs_.rend() && before->members.contains(key);
}

std::vector<const Members*> Replica::deciding() const {
  std::vector<const Members*> all{&configs_.back().members};
  const bool is_joint = configs_.size() > 1 && configs_.back().index > commit_;
  if (is_joint) all.push_back(&configs_[configs_.size() - 2].members);
  return all;
}

bool Replica::reads_are_linearizable() const {
  const auto all = deciding();
  return std::all_of(all.begin(), all.end(),
                     [](const Members* members) { return members->reads_are_linearizable(); });
}

bool Replica::decides(NodeKey key) const {
  const auto all = deciding();
  return std::any_of(all.begin(), all.end(),
                     [&](const Members* members) { return members->contains(key); });
}

const Members& Replica::members_at(uint64_t index) const {
  const auto found = std::find_if(configs_.rbegin(), configs_.rend(),
                                  [&](const Config& config) { return config.index <= index; });
  return found == configs_.rend() ? configs_.front().members : found->members;
}

void Replica::cut_log(Nanos now, Actions& out) {
  const uint64_t limit = std::min({state_durable_, applied_, durable_, retention_.limit(now)});
  uint64_t needed = limit;
  if (role_ == Role::kLeader) {
    for (const auto& member : others()) {
      const auto at = peers_.find(member.key());
      needed = std::min(needed, at == peers_.end() ? 0 : at->second.match);
    }
  }
  uint64_t target =
      std::min({limit, needed, log_.index_with_bytes_above(settings_.retain_min_bytes)});
  target =
      std::max(target, std::min(limit, log_.index_with_bytes_above(settings_.retain_max_bytes)));
  // Unreadable entries are of no use, and they would stop the next start.
  const uint64_t corrupt = std::min(limit, unreadable_);
  if (target < log_.base().index + kSmallestCut && corrupt <= log_.base().index) return;
  target = std::max(target, corrupt);
  move_base({{*log_.epoch_at(target), target}, members_at(target), last_stamp_ms_}, out);
}

void Replica::move_base(LogBase base, Actions& out) {
  const uint64_t target = base.position.index;
  state_.base = std::move(base);
  put_state(out);
  JournalOp op;
  op.kind = JournalOp::Kind::kTruncateBefore;
  op.index = target + 1;
  push(std::move(op), out);
  log_.cut(target);
  while (configs_.size() > 1 && configs_[1].index <= target) configs_.erase(configs_.begin());
  configs_.front().index = std::min(configs_.front().index, target);
}

LogPosition Replica::durable_position() const {
  const auto epoch = log_.epoch_at(durable_);
  return epoch ? LogPosition{*epoch, durable_} : log_.base();
}

std::string Replica::name_of(NodeKey key) const {
  if (key == self_) return settings_.node_id;
  if (const Member* member = members().find(key)) return member->id;
  const auto at = peers_.find(key);
  if (at != peers_.end() && !at->second.hello.id.empty()) return at->second.hello.id;
  return key == 0 ? "nobody" : "an unknown node";
}

}  // namespace kvhost::leader_follower
