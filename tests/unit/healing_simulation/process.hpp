// One run of kvhost: the shipped DiskMonitor, on a model of the host around a Strategy.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "diagnosis/node_status.hpp"
#include "kvhost/healing/disk_monitor.hpp"
#include "unit/healing_simulation/strategy.hpp"

namespace kvhost::simulation {

class Process final : private host::MonitoredNode, private engine::Logger {
 public:
  static Result<std::unique_ptr<Process>> start(World& world, Machine& machine,
                                                host::RejoinStart rejoin);
  void end(Ending how);

  host::DiskMonitor& monitor() { return *monitor_; }
  Strategy& strategy() { return strategy_; }
  const lf::Replica& replica() const { return strategy_.replica(); }
  // As `kvctl doctor` gets it.
  support::NodeStatus status() const;
  // Reads the whole table, as a digest, a checkpoint or a client may.
  Status read_table();
  // The index that this run had applied three working seconds ago.
  uint64_t recorded_index() const { return applied_.front(); }

 private:
  Process(World& world, Machine& machine, bool is_on_scratch);
  void run_steps(uint64_t quarter);
  Status table_fault() const;

  int64_t steady_ms() const override;
  uint64_t store_ms() const override { return strategy_.now_ms(); }
  uint64_t random_id() override { return 1 + (world_.time.number() >> 17); }
  uint64_t database_id() const override { return 0; }
  uint64_t feature_level() const override { return host::kHealingLevel; }
  uint32_t role() const override;
  kvh_position applied() const override;
  bool is_sealed() const override { return false; }
  std::chrono::nanoseconds longest_log_wait() const override;
  std::vector<std::string> take_corrupt_tables() override { return std::exchange(noted_, {}); }
  engine::LastScrub last_scrub() const override { return {}; }
  Status check_table(const std::string& /*name*/) override { return table_fault(); }
  uint64_t data_bytes() const override { return kDataBytes; }
  void note(host::Decision decision) override;
  void scrub() override { static_cast<void>(read_table()); }
  bool plugin_hangs() const override { return false; }
  bool stop() override;
  void log(engine::LogLevel level, std::string_view text) override;

  World& world_;
  Machine& machine_;
  Disk scratch_;
  Disk& disk_;
  Strategy strategy_;
  std::unique_ptr<host::DiskMonitor> monitor_;
  std::vector<std::string> noted_;
  std::deque<uint64_t> applied_ = std::deque<uint64_t>(12);  // at the last steps
};

}  // namespace kvhost::simulation
