#include "protocol/replicator.hpp"

#include <algorithm>
#include <functional>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

Replicator::Replicator(const ReplicaSettings& settings, Storage& storage, const ReplicaLog& log,
                       Peers& peers, const Applier& applier, Retention& retention, Epoch epoch)
    : settings_(settings),
      storage_(storage),
      log_(log),
      peers_(peers),
      applier_(applier),
      retention_(retention),
      epoch_(epoch) {
  for (auto& [key, link] : peers_.all()) {
    link.awaits_checkpoint = link.is_rebuilding = false;
    peer_up(key);
  }
}

void Replicator::Progress::restart() {
  is_streaming = is_probing = false;
  in_flight.clear();
  in_flight_bytes = 0;
}

uint64_t Replicator::match(NodeKey key) const {
  const auto at = progress_.find(key);
  return at == progress_.end() ? 0 : at->second.match;
}

bool Replicator::is_streaming(NodeKey key) const {
  const auto at = progress_.find(key);
  return at != progress_.end() && at->second.is_streaming;
}

bool Replicator::can_catch_up(NodeKey key) const {
  return is_streaming(key) && progress_.at(key).next > log_.readable_base();
}

uint64_t Replicator::quorum_index(const Members& members) const {
  std::vector<uint64_t> matches;
  for (const auto& member : members.nodes) {
    const NodeKey key = member.key();
    matches.push_back(key == peers_.self() ? storage_.durable_index() : match(key));
  }
  const uint32_t quorum = members.write_quorum();
  if (quorum == 0 || quorum > matches.size()) return 0;
  std::sort(matches.begin(), matches.end(), std::greater<>());
  return matches[quorum - 1];
}

void Replicator::peer_up(NodeKey key) {
  Progress& peer = progress_[key] = Progress{};
  peer.next = log_.last_index() + 1;
}

void Replicator::feed_all(Nanos now, Actions& out) {
  for (auto& [key, link] : peers_.all()) feed(key, link, now, out);
}

void Replicator::feed(NodeKey key, Peer& link, Nanos now, Actions& out) {
  Progress& peer = progress_[key];
  const bool is_wanted = link.is_learner || log_.members().contains(key) || log_.was_member(key);
  if (!link.is_up || !is_wanted || link.awaits_checkpoint) {
    // A newcomer hears who leads, and says whom it has promised more.
    const bool is_heard = link.is_usable || link.is_newcomer();
    if (!is_heard || !is_wanted || now - peer.last_sent < settings_.heartbeat) return;
    return send_entries(key, peer, {}, now, out);
  }
  // An empty node has no tables to replace, so it need not wait for the new entry's commit.
  if (link.is_learner && link.is_newcomer()) join_index_ = 1;
  // A node that counts in a quorum must get entries, or the join index might never be committed.
  const uint64_t least = link.is_learner && !log_.decides(key) ? join_index_ : 0;
  if (!link.is_usable || peer.next <= std::max(least, log_.readable_base())) {
    if (!link.is_usable && !link.is_newcomer()) return;
    if (now < link.not_before || applier_.applied_index() < std::max<uint64_t>(least, 1) ||
        applier_.is_advancing() || applier_.is_corrupt()) {
      if (now - peer.last_sent >= settings_.heartbeat) send_entries(key, peer, {}, now, out);
      return;
    }
    link.awaits_checkpoint = true;
    peer.is_streaming = peer.is_probing = false;
    retention_.begin(key, applier_.applied_index());
    out.checkpoints.push_back(key);
    return;
  }
  if (!peer.is_streaming) {
    if (peer.is_probing && now - peer.last_sent < settings_.heartbeat) return;
    peer.is_probing = true;
    return send_entries(key, peer, {}, now, out);
  }
  bool has_sent = false;
  while (peer.next <= log_.last_index() && peer.in_flight_bytes < settings_.window_bytes &&
         peer.reading_ticket == 0 && !peers_.is_congested(key)) {
    if (peer.next < log_.memory_first()) {
      peer.reading_ticket =
          storage_.read(peer.next, log_.memory_first() - 1, settings_.max_append_bytes, out);
      break;
    }
    send_entries(key, peer, log_.slice(peer.next), now, out);
    has_sent = true;
  }
  const bool is_due = now - peer.last_sent >= settings_.heartbeat;
  if (!has_sent && (is_due || peer.sent_commit < applier_.applied_index())) {
    send_entries(key, peer, {}, now, out);
  }
  overtake_backlog(key, peer, now, out);
}

// An ordinary heartbeat names the last entry that was sent, so that the follower reports a gap, and
// it must stay behind that entry. This one names an entry that the follower already has.
void Replicator::overtake_backlog(NodeKey key, Progress& peer, Nanos now, Actions& out) {
  if (now - peer.last_overtaken < settings_.heartbeat || peer.match < log_.base().index ||
      !peers_.has_backlog(key)) {
    return;
  }
  peer.last_overtaken = now;
  Append message = append_after(key, peer.match, {}, now);
  message.may_overtake = true;
  out.send(key, std::move(message));
}

void Replicator::log_read(uint64_t ticket, std::vector<Entry>& entries, Nanos now, Actions& out) {
  for (auto& [key, peer] : progress_) {
    if (peer.reading_ticket != ticket) continue;
    peer.reading_ticket = 0;
    if (entries.empty() || entries.front().index != peer.next) return;
    return send_entries(key, peer, std::move(entries), now, out);
  }
}

Append Replicator::append_after(NodeKey key, uint64_t before, std::vector<Entry> entries,
                                Nanos now) const {
  KVHOST_INVARIANT(before <= log_.last_index(), "a follower's stream is ahead of the leader's log");
  Append message;
  message.epoch = epoch_;
  message.prev = {*log_.epoch_at(before), before};
  // Nobody shows what this node cannot show yet: a read here must not fall behind one there.
  message.commit = applier_.applied_index();
  // Without a quorum, the leader withholds an index that the follower already has. The follower
  // then cannot confirm that it is current, and stops being ready.
  if (const Peer* const link = entries.empty() ? peers_.find(key) : nullptr;
      link != nullptr && link->applied >= message.commit && !link->hello.is_corrupt() &&
      !peers_.has_write_quorum(now)) {
    message.commit = 0;
  }
  KVHOST_INVARIANT(message.commit <= log_.commit_index(),
                   "a leader announces an uncommitted index");
  message.sent_ns = now;
  message.entries = std::move(entries);
  return message;
}

void Replicator::send_entries(NodeKey key, Progress& peer, std::vector<Entry> entries, Nanos now,
                              Actions& out) {
  // While a checkpoint travels there is nothing that the peer could be asked for.
  const uint64_t before = std::max(peer.next - 1, log_.base().index);
  if (!entries.empty()) {
    uint64_t bytes = 0;
    for (const auto& entry : entries) bytes += entry.payload.bytes.size();
    if (peer.in_flight.empty()) peer.last_progress = now;
    peer.next = entries.back().index + 1;
    peer.in_flight.emplace_back(entries.back().index, bytes);
    peer.in_flight_bytes += bytes;
  }
  peer.last_sent = now;
  peer.sent_commit = applier_.applied_index();
  out.send(key, append_after(key, before, std::move(entries), now));
}

Status Replicator::on_append_reply(NodeKey from, const AppendReply& message, Nanos now) {
  if (message.epoch != epoch_) return {};
  Peer& link = peers_.all()[from];
  Progress& peer = progress_[from];
  if (message.sent_ns != 0 && now >= message.sent_ns) link.round_trip_ns = now - message.sent_ns;
  link.applied = std::max(link.applied, message.applied);
  if (link.awaits_checkpoint) return {};
  if (message.is_accepted && message.match > log_.last_index()) {
    return Status(StatusCode::CORRUPTION,
                  peers_.name_of(from) + " has committed index " + std::to_string(message.match) +
                      ", but the leader's log ends at " + to_string(log_.last()) +
                      ": the nodes' histories have diverged");
  }
  if (message.is_accepted) {
    if (message.match > peer.match) {
      peer.match = message.match;
      peer.last_progress = now;
    }
    while (!peer.in_flight.empty() && peer.in_flight.front().first <= peer.match) {
      peer.in_flight_bytes -= peer.in_flight.front().second;
      peer.in_flight.pop_front();
    }
    // A match that is not durable yet may lie below what was probed: go on from it all the same.
    if (!peer.is_streaming) {
      peer.is_streaming = true;
      peer.is_probing = false;
      peer.next = std::max(peer.match + 1, std::min(peer.next, log_.last_index() + 1));
    }
    peer.next = std::max(peer.next, peer.match + 1);
    if (retention_.has(from) && !link.is_rebuilding && peer.match >= log_.readable_base()) {
      retention_.progress(from, peer.match, log_.last_index() - peer.match, now);
      const uint64_t near = log_.index_with_bytes_above(settings_.retain_max_bytes / 2);
      if (peer.match >= near) retention_.release(from);
    }
    return {};
  }
  peer.restart();
  peer.reading_ticket = 0;
  peer.next = std::max(peer.match, std::min(message.match, peer.next - 1)) + 1;
  return {};
}

void Replicator::on_rebuild_ask(NodeKey from, Nanos now, Actions& out) {
  Peer& link = peers_.all()[from];
  if (link.is_rebuilding || link.awaits_checkpoint || now < link.not_before ||
      !log_.members().contains(from) || applier_.is_advancing() || applier_.is_corrupt()) {
    return;
  }
  link.is_rebuilding = true;
  retention_.begin(from, applier_.applied_index());
  out.checkpoints.push_back(from);
}

void Replicator::tick(Nanos now) {
  for (auto& [key, peer] : progress_) {
    // Entries that have not left this node cannot have been lost.
    if (peers_.has_backlog(key)) peer.last_progress = now;
    const bool is_stuck = !peer.in_flight.empty() && peer.is_streaming &&
                          now - peer.last_progress > settings_.resend_after;
    if (!is_stuck) continue;
    peer.restart();
    peer.next = peer.match + 1;
  }
}

}  // namespace kvhost::leader_follower
