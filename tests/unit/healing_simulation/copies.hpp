// A model of the plugin's transfers of checkpoints. A copy takes several seconds, and needs a link
// and free space for all that time.
#pragma once

#include <map>
#include <optional>

#include "request/ordering.hpp"
#include "unit/healing_simulation/machine.hpp"

namespace kvhost::simulation {

class Strategy;

class Copies {
 public:
  explicit Copies(Strategy& own) : own_(own) {}

  void offer(lf::NodeKey peer);
  const host::ReplicaFacts& counts() const { return counts_; }
  bool is_receiving() const { return receiving_.has_value(); }

 private:
  struct Copy {
    Machine* sender = nullptr;
    lf::CheckpointOffer offer;
    State state;
    uint64_t pieces_left = 0;
  };
  void open(lf::NodeKey peer);
  void announce(lf::NodeKey peer);
  void ended(lf::NodeKey peer, uint64_t transfer, const Status& outcome);
  void offered(Copy copy);
  void receive_piece(uint64_t transfer);
  void commit();
  void give_up(const Status& why);
  void answer(const Copy& copy, const Status& outcome);

  Strategy& own_;
  std::map<lf::NodeKey, std::optional<Copy>> sending_;  // none while it is being created
  std::optional<Copy> receiving_;
  host::ReplicaFacts counts_;
};

}  // namespace kvhost::simulation
