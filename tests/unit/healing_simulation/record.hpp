// What the clients were promised and what the operator chose, and the six rules of healing checked
// against that. It decides from the true state of the machines, which the nodes cannot see.
//
// Errors:    a broken rule ends the story.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "unit/healing_simulation/machine.hpp"

namespace kvhost::simulation {

class World;

// How often each thing has happened, in all stories.
using Tally = std::map<std::string, uint64_t, std::less<>>;

class Record {
 public:
  Record(World& world, Tally& tally) : world_(world), tally_(tally) {}
  // Starts the client, and the checks after each of its steps.
  void start();
  void count(std::string_view what);

  // ---- the story
  void expect_no_healing(bool is_harmless) { is_harmless_ = is_harmless; }
  // An event that may itself stop the writes for a while.
  void disturb();
  void rolled_back(Machine& machine, bool can_know);
  // The operator has recovered the cluster from a member that holds these writes.
  void recovered(const Writes& kept);

  // ---- the nodes
  void greeted(Machine& one, Machine& other, bool is_linked);
  void commanded(Machine& leader, std::string_view command, std::string_view node);
  void copy_began(Machine& receiver, const State& copy);
  void installs(Machine& receiver, Machine& sender, const State& copy);
  // `lacked_space` is the state of the disk when the process decided to exit.
  void exited(Machine& machine, bool lacked_space);
  // A guarantee has failed, which only a rollback without a witness excuses.
  void lost(const std::string& what);

  const Writes& acknowledged() const { return acknowledged_; }
  bool do_writes_succeed() const;
  bool has_unwitnessed_rollback() const { return has_unwitnessed_rollback_; }

  // The operator's membership, with the machine of each member.
  std::map<std::string, Machine*> members;

 private:
  // What is noted about a machine's present process.
  struct Notes {
    uint64_t run = 0;
    Nanos refused_since = 0;
    int refusals = 0;
    std::map<const Machine*, int> links;  // for how many steps it was linked with a member
    std::vector<Nanos> failed_rebuilds;
  };
  Notes& notes_of(const Machine& machine);
  void step();
  void write();
  void check_availability();
  void check_turns();
  void check_member(Machine& machine);
  void check_source(Machine& source, uint64_t flaw, const Machine& receiver);
  void note_refusal(Machine& witness, Machine& suspect);
  bool has_alarmed(const Machine& machine) const;
  void excuse(const std::string& known_fault);
  void broken(int rule, const std::string& what);

  World& world_;
  Tally& tally_;
  std::size_t next_write_ = 0;
  Writes acknowledged_;
  Nanos acknowledged_at_ = 0;
  Nanos disturbed_at_ = 0;
  Nanos took_turns_at_ = 0;
  bool is_harmless_ = false;  // the story has no disk fault and no rollback
  bool has_unwitnessed_rollback_ = false;
  std::map<const Machine*, Notes> notes_;
};

}  // namespace kvhost::simulation
