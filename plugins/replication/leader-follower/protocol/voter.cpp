#include "protocol/voter.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

void Voter::reject(NodeKey to, const Append& message, uint64_t hint, Actions& out) const {
  AppendReply reply;
  reply.epoch = message.epoch;
  reply.promised = state_.promised;
  reply.accepted = leadership_.accepted;
  reply.match = hint;
  reply.applied = applier_.applied_index();
  reply.sent_ns = message.sent_ns;
  out.send(to, reply);
}

void Voter::reject_stale(NodeKey to, Append message, Nanos now, Actions& out) {
  message.entries.clear();
  storage_.when_promised(
      [this, to, message](Nanos, Actions& then) { reject(to, message, 0, then); }, now, out);
}

bool Voter::refuses_grant(NodeKey from, const GrantAsk& message, NodeKey leader,
                          Actions& out) const {
  GrantReply reply;
  reply.epoch = message.epoch;
  const auto refuse_grant = [&](std::string why) {
    reply.promised = state_.promised;
    reply.accepted = leadership_.accepted;
    reply.reason = std::move(why);
    out.send(from, std::move(reply));
    return true;
  };
  if (message.resume_of.counter != 0 && message.resume_of < leadership_.accepted) {
    return refuse_grant(settings_.node_id + " has since followed " +
                        peers_.name_of(leadership_.accepted.node));
  }
  if (message.resume_of.counter != 0 && leader != 0 && leader != from) {
    return refuse_grant(settings_.node_id + " is following " + peers_.name_of(leader));
  }
  if (state_.installing) return refuse_grant(settings_.node_id + " is installing a checkpoint");
  if (message.epoch < state_.promised) {
    return refuse_grant(settings_.node_id + " has already voted in the later epoch " +
                        std::to_string(state_.promised.counter) + " for " +
                        peers_.name_of(state_.promised.node));
  }
  return false;
}

void Voter::grant(NodeKey to, Epoch epoch, Nanos now, Actions& out) {
  KVHOST_INVARIANT(epoch == state_.promised && !state_.installing,
                   "a node grants an epoch without promising it, or during an install");
  // What was appended under earlier epochs is durable before the promise is.
  storage_.when_promised(
      [this, to, epoch](Nanos, Actions& then) {
        if (state_.promised != epoch) return;
        GrantReply reply;
        reply.epoch = epoch;
        reply.is_granted = true;
        reply.promised = epoch;
        reply.accepted = leadership_.accepted;
        reply.last = log_.durable_position();
        reply.base_index = log_.readable_base();
        then.send(to, std::move(reply));
      },
      now, out);
}

void Voter::on_fetch_ask(NodeKey from, const FetchAsk& message, Actions& out) {
  if (message.epoch != state_.promised || peers_.is_congested(from)) return;
  FetchReply reply;
  reply.epoch = message.epoch;
  reply.prev = message.prev;
  reply.base_index = log_.readable_base();
  reply.last = log_.last();
  const auto epoch = log_.epoch_at(message.prev.index);
  if (!epoch || *epoch != message.prev.epoch || message.prev.index < log_.unreadable_index()) {
    const uint64_t below = message.prev.index == 0 ? 0 : message.prev.index - 1;
    reply.hint = std::min(below, log_.last_index());
    if (epoch) reply.hint = std::min(reply.hint, log_.first_of_epoch_at(message.prev.index) - 1);
    return out.send(from, std::move(reply));
  }
  reply.is_there = true;
  const uint64_t first = message.prev.index + 1;
  if (first > log_.last_index() || first >= log_.memory_first()) {
    reply.entries = log_.slice(first);
    return out.send(from, std::move(reply));
  }
  const uint64_t ticket =
      storage_.read(first, log_.memory_first() - 1, settings_.max_append_bytes, out);
  fetches_[ticket] = {from, std::move(reply)};
}

void Voter::log_read(uint64_t ticket, std::vector<Entry>& entries, Actions& out) {
  auto fetch = fetches_.extract(ticket);
  if (fetch.empty()) return;
  auto& [to, reply] = fetch.mapped();
  if (state_.promised != reply.epoch) return;
  reply.entries = std::move(entries);
  out.send(to, std::move(reply));
}

void Voter::on_position_ask(NodeKey from, const PositionAsk& message, Nanos now, Actions& out) {
  storage_.when_promised(
      [this, from, round = message.round](Nanos, Actions& then) {
        then.send(from, PositionReply{round, state_.promised, log_.durable_position()});
      },
      now, out);
}

}  // namespace kvhost::leader_follower
