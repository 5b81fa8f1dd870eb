// A simulated checkpoint is the whole state in one message. The transfers have their own tests.
#include <utility>

#include "unit/leader_follower/simulation.hpp"

namespace kvhost::leader_follower::testing {

void Simulation::offer_checkpoint(SimNode& node, NodeKey to) {
  if (const Nanos delay = std::exchange(checkpoint_delay_, 0); delay != 0) {
    return at_node(node, delay, [this, &node, to] { offer_checkpoint(node, to); });
  }
  auto offer = node.replica->offer_at(node.data.applied.index);
  if (node.disk.is_corrupt) node.replica->state_corrupt(kCorruptTable, node.gathered);
  if (!offer || node.disk.is_corrupt) {
    node.replica->checkpoint_ended(to, {}, now_);
    return;
  }
  ++counts_.checkpoints;
  offer->transfer = ++next_order_;
  offer->manifest = node.data.digest();
  node.replica->retain_for_checkpoint(to, offer->position.index);
  if (!without_copies_.contains(to)) send(node, {to, std::move(*offer)});
  at_node(node, 300 * kMillisecond,
          [this, &node, to] { node.replica->checkpoint_ended(to, {}, now_); });
}

void Simulation::on_offer(SimNode& node, NodeKey from, const CheckpointOffer& offer) {
  if (node.installing || !node.to_apply.empty() || !node.replica->accepts_checkpoint(offer)) {
    return send(node, {from, CheckpointEnd{offer.transfer, {}}});
  }
  node.installing = offer;
  node.install_from = from;
  feed(node, [&](Replica& replica, Actions& out) {
    node.install_sequence = replica.begin_install(offer, out);
  });
}

void Simulation::install(SimNode& node) {
  at_node(node, some_time(1, 30) * kMillisecond, [this, &node] {
    if (!node.installing) return;
    const CheckpointOffer offer = *node.installing;
    node.installing.reset();
    SimData data;
    data.applied = offer.position;
    std::size_t at = 0;
    while (at < offer.manifest.size()) {
      const auto equals = offer.manifest.find('=', at);
      const auto end = offer.manifest.find(';', at);
      data.values[offer.manifest.substr(at, equals - at)] =
          offer.manifest.substr(equals + 1, end - equals - 1);
      at = end + 1;
    }
    node.data = node.disk.flushed = data;
    node.disk.is_corrupt = node.has_apply_failed = false;
    if (failpoint_ > 0 && chance(0.3)) {
      crash(node);
      return this->at(50 * kMillisecond, [this, &node] {
        if (!node.is_alive()) start(node);
      });
    }
    feed(node, [&](Replica& replica, Actions& out) { replica.finish_install(now_, out); });
    serve_waiting_reads(node);
  });
}

}  // namespace kvhost::leader_follower::testing
