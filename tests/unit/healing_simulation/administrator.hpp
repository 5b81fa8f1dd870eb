// The operator: the procedures of the manual, and following the advice of `doctor`.
//
// A change of the members lets time pass, so no event of the timeline may call one.
#pragma once

#include <string>
#include <vector>

#include "diagnosis/findings.hpp"
#include "unit/healing_simulation/world.hpp"

namespace kvhost::simulation {

class Administrator {
 public:
  explicit Administrator(World& world) : world_(world) {}

  void form_cluster(std::size_t size, uint32_t write_quorum);
  // Promotes a member if no member leads.
  void promote();
  // Returns the new machine. The old one keeps its copy of the directory.
  Machine& move(Machine& old, bool updates_peers);
  // If one of these is interrupted, finish() repeats it.
  void add(const std::string& id);
  void remove(const std::string& id);
  void replace(const std::string& id);

  // Waits for the cluster to heal, and follows `doctor` for as long as it does not.
  void finish();

 private:
  struct Advice {
    Machine* machine = nullptr;
    support::Finding finding;
  };
  Status command(const std::string& name, const std::string& id, const std::string& address = "");
  void join(Machine& machine);
  bool repeat_change();
  lf::Members addresses() const;
  bool is_listed(const std::string& id) const;
  // Whether the leader lists the node, or is adding it. Requires a leader.
  bool is_known(const std::string& id) const;
  bool wait_until_healthy(Nanos limit);
  bool is_healthy() const;
  std::vector<Advice> doctor() const;
  bool restart_exited();
  bool follow(const Advice& advice, bool has_promoted);
  bool repair(const Advice& advice);
  bool replace_differing();
  // `is_advised`: doctor has named the survivor as the one with the newest data.
  void recover(Machine& survivor, bool is_advised);

  World& world_;
  uint32_t write_quorum_ = 0;
  std::string spare_;       // a node that was added to take another's place
  std::string unfinished_;  // the node of an interrupted change
};

}  // namespace kvhost::simulation
