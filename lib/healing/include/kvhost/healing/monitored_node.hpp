// What the healing code reads of its node and asks of it, apart from the files and the strategy.
// A simulation implements it to run several nodes in one thread, with its own time and chance.
//
// Threads:   any. Only the methods that say so wait for the disk.
// Lifetime:  it outlives the DiskMonitor.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/abi/replication.h"
#include "kvhost/engine/disk_faults.hpp"
#include "kvhost/healing/decision.hpp"
#include "kvhost/status.hpp"

namespace kvhost::host {

class MonitoredNode {
 public:
  virtual ~MonitoredNode() = default;

  // A monotonic time, which includes suspensions of the machine.
  virtual int64_t steady_ms() const = 0;
  // The time by which keys expire.
  virtual uint64_t store_ms() const = 0;
  // A number of 48 bits that is not 0.
  virtual uint64_t random_id() = 0;
  virtual uint64_t database_id() const = 0;

  // These four require a strategy with peers.
  virtual uint64_t feature_level() const = 0;
  virtual uint32_t role() const = 0;
  virtual kvh_position applied() const = 0;
  // Whether a change of the strategy has stopped the writes.
  virtual bool is_sealed() const = 0;

  // As in kvhost/engine/disk_faults.hpp.
  virtual std::chrono::nanoseconds longest_log_wait() const = 0;
  virtual std::vector<std::string> take_corrupt_tables() = 0;
  virtual engine::LastScrub last_scrub() const = 0;
  // Reads the table with this file name from the disk, unless the database has no such table.
  virtual Status check_table(const std::string& name) = 0;
  // About the size of a checkpoint. It may wait for the engine.
  virtual uint64_t data_bytes() const = 0;
  // Starts a scrub in the background, unless the last one still runs.
  virtual void scrub() = 0;

  // Whether clients wait for a call into a plugin other than the strategy.
  virtual bool plugin_hangs() const = 0;
  // Asks the node to stop. Returns false if it is stopping already.
  virtual bool stop() = 0;
  virtual void note(Decision /*decision*/) {}
};

}  // namespace kvhost::host
