// A machine with its disks, which outlive the processes that run on it.
//
// The healing code has real files on a CrashFileSystem. The log and the tables are models, and the
// file CURRENT stands for both, so that they move into `damaged` with it.
#pragma once

#include <bitset>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kvhost/engine/encryption.hpp"
#include "support/crash_file_system.hpp"
#include "unit/healing_simulation/timeline.hpp"
#include "unit/leader_follower/sim_node.hpp"

namespace kvhost::simulation {

inline constexpr const char* kDataDir = "/d";
inline constexpr const char* kStrategy = "leader-follower";
// What the tables are said to occupy. They take no space on the file system.
inline constexpr uint64_t kDataBytes = uint64_t{80} << 20;
inline constexpr std::size_t kMostWrites = 2048;
using Writes = std::bitset<kMostWrites>;

struct State {
  Writes writes;
  uint64_t flaw = 0;  // not 0: the data is silently wrong
  uint64_t incarnation = 0;
  lf::LogPosition applied;
};

enum class Block : uint8_t { kIntact, kCold, kHot };  // Every write needs a hot one.

// All that a snapshot holds, apart from the files.
struct Disk {
  lf::testing::SimDisk log;
  State tables;
  Block block = Block::kIntact;
  bool is_unopenable = false;  // the MANIFEST or the log is corrupt
  bool is_seed = false;
  engine::KeyId write_key = engine::kPlaintext;
  // For the Record.
  Nanos alarmed_at = 0;  // when the member began to report a difference
  bool is_rolled_back = false;
  bool can_know_of_rollback = false;
  uint64_t short_log_lacks = 0;  // the recorded index, when the log alone was rolled back
  bool is_refilling = false;
  bool was_rolled_back = false;  // before the log alone was
};

struct Snapshot {
  Disk disk;
  std::map<std::string, std::string> files;
};

class Process;

struct Machine {
  Machine(std::string node_id, std::string listen);
  ~Machine();
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  Snapshot snapshot();
  // These two require that no process runs.
  void restore(const Snapshot& snapshot);
  void wipe() { restore({}); }
  bool has(const std::string& file);
  void set_free_space(uint64_t bytes);
  bool lacks_space() const { return capacity < kDataBytes; }
  std::string name() const { return id + "@" + address; }

  const std::string id;
  const std::string address;
  lf::Members peers;  // as its configuration lists them, with itself
  bool may_bootstrap = false;
  std::vector<engine::KeyId> keys;  // as its provider returns them
  std::unique_ptr<engine::testing::CrashFileSystem> files;
  Disk disk;

  // Faults that pass.
  uint64_t capacity = uint64_t{1} << 40;
  Nanos hangs_since = 0;
  bool do_reads_fail = false;
  bool have_reads_failed_long = false;  // so that a table may have been marked
  bool do_copies_fail = false;
  bool is_paused = false;
  bool is_retired = false;  // its member has moved, and nothing starts it

  std::unique_ptr<Process> process;
  uint64_t run = 0;  // counts the starts and ends, which void what was scheduled before
  Status exit;       // not OK: the process has exited with code 65, and the unit leaves it so
};

}  // namespace kvhost::simulation
