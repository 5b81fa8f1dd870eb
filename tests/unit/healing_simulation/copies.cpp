#include "unit/healing_simulation/copies.hpp"

#include <utility>

#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

constexpr Nanos kPiece = 500 * kMillisecond;

}  // namespace

// ---- sending

void Copies::offer(lf::NodeKey peer) {
  const auto [at, is_new] = sending_.try_emplace(peer);
  if (is_new) own_.after(200 * kMillisecond, [this, peer] { open(peer); });
  if (at->second) announce(peer);
}

void Copies::open(lf::NodeKey peer) {
  if (const Status read = own_.machine.process->read_table(); !read) {
    ended(peer, 0, read);
    if (read.code() != StatusCode::CORRUPTION) return;
    return own_.feed(
        [&](lf::Replica& replica, lf::Actions& out) { replica.state_corrupt(read, out); });
  }
  Timeline& time = own_.world.time;
  const uint64_t pieces = own_.state().writes.none() ? 1 : time.between(2, 20);
  Copy& copy = sending_[peer].emplace(Copy{&own_.machine, {}, own_.state(), pieces});
  copy.offer.transfer = time.number() | 1;
  own_.replica().retain_for_checkpoint(peer, copy.state.applied.index);
  announce(peer);
}

void Copies::announce(lf::NodeKey peer) {
  Copy copy = sending_.at(peer).value_or(Copy());
  const uint64_t transfer = copy.offer.transfer;
  const auto offer = own_.replica().offer_at(copy.state.applied.index);
  if (!offer) return ended(peer, transfer, {StatusCode::CANCELLED, "the checkpoint is too old"});
  copy.offer = *offer;
  copy.offer.transfer = transfer;
  own_.links.call(peer, [copy](Strategy& other) { other.copies.offered(copy); });
  // This stands for the time-out, and for the retransmissions that a real link has.
  own_.after(15 * kSecond, [this, peer, transfer] {
    ended(peer, transfer, {StatusCode::DEADLINE_EXCEEDED, "the receiver is silent"});
  });
}

void Copies::ended(lf::NodeKey peer, uint64_t transfer, const Status& outcome) {
  const auto at = sending_.find(peer);
  if (at == sending_.end() || at->second.value_or(Copy()).offer.transfer != transfer) return;
  sending_.erase(at);
  own_.replica().checkpoint_ended(peer, outcome, own_.world.time.now());
}

// ---- receiving

void Copies::offered(Copy copy) {
  if (own_.replica().state().installing) return;
  if (receiving_ && receiving_->offer.transfer == copy.offer.transfer) {
    receiving_->offer = copy.offer;
    return;
  }
  receiving_.reset();
  if (!own_.replica().accepts_checkpoint(copy.offer)) {
    return answer(copy, {StatusCode::CONFLICT, "this node does not need a checkpoint"});
  }
  if (const Status admitted = own_.monitor().admit_install(copy.state.applied.index, kDataBytes);
      !admitted) {
    return answer(copy, admitted);
  }
  ++counts_.installs_begun;
  own_.world.record.copy_began(own_.machine, copy.state);
  own_.after(kPiece, [this, transfer = copy.offer.transfer] { receive_piece(transfer); });
  receiving_ = std::move(copy);
}

void Copies::receive_piece(uint64_t transfer) {
  if (!receiving_ || receiving_->offer.transfer != transfer) return;
  Machine& machine = own_.machine;
  Machine& sender = *receiving_->sender;
  if (own_.links.machine_of(lf::node_key(sender.id)) != &sender) {
    return give_up({StatusCode::CONNECTION_FAILED, "the sender is gone"});
  }
  if (machine.hangs_since == 0 && !sender.is_paused && own_.world.reaches(sender, machine)) {
    counts_.install_bytes_written += 1 << 20;
    if (machine.lacks_space()) return give_up({StatusCode::NO_SPACE, "the disk is full"});
    if (machine.do_copies_fail) return give_up({StatusCode::IO_ERROR, "a write has failed"});
    if (--receiving_->pieces_left == 0) return commit();
  }
  own_.after(kPiece, [this, transfer] { receive_piece(transfer); });
}

void Copies::commit() {
  const Copy copy = receiving_.value_or(Copy());
  if (!own_.replica().accepts_checkpoint(copy.offer)) {
    return give_up({StatusCode::CONFLICT, "the checkpoint is no longer needed"});
  }
  own_.feed([&](lf::Replica& replica, lf::Actions& out) {
    own_.when_durable(replica.begin_install(copy.offer, out), [this, copy] {
      if (const Status admitted = own_.monitor().admit_install(copy.state.applied.index, 0);
          !admitted) {
        own_.feed([](lf::Replica& same, lf::Actions& then) { same.abandon_install(then); });
        return give_up(admitted);
      }
      own_.world.record.installs(own_.machine, *copy.sender, copy.state);
      receiving_.reset();
      ++counts_.installs_committed;
      answer(copy, {});
      own_.install(copy.state);
    });
  });
}

void Copies::give_up(const Status& why) {
  own_.world.time.trace(own_.machine.name(), "gives up a copy: " + why.message());
  answer(std::exchange(receiving_, std::nullopt).value_or(Copy()), why);
}

void Copies::answer(const Copy& copy, const Status& outcome) {
  own_.links.call(lf::node_key(copy.sender->id),
                  [from = own_.replica().self(), transfer = copy.offer.transfer,
                   outcome](Strategy& sender) { sender.copies.ended(from, transfer, outcome); });
}

}  // namespace kvhost::simulation
