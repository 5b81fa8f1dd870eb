// The machines and the network between them, and how processes start and end.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "unit/healing_simulation/machine.hpp"
#include "unit/healing_simulation/record.hpp"

namespace kvhost::simulation {

enum class Ending : uint8_t { kStop, kKill, kPowerCut };

class World {
 public:
  World(uint64_t seed, bool is_verbose, Tally& tally)
      : time(seed, is_verbose), record(*this, tally) {}

  Machine& add_machine(const std::string& id);
  // Null if no machine has this address.
  Machine* at(const std::string& address);
  // Starts a process as the host's main function does, unless one runs.
  void start(Machine& machine);
  void end(Machine& machine, Ending how);
  // The member that serves in the latest epoch, or null.
  Machine* leader();
  bool reaches(const Machine& from, const Machine& to) const {
    return !cuts.contains({&from, &to});
  }

  Timeline time;
  Record record;
  std::deque<Machine> machines;
  std::multiset<std::pair<const Machine*, const Machine*>> cuts;
  bool are_reports_late = false;
  std::vector<engine::KeyId> keys;  // that a new machine gets

 private:
  Status run_main(Machine& machine);
};

}  // namespace kvhost::simulation
