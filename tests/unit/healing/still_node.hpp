// A leader with an intact disk, whose clock moves only when a test sets it.
#pragma once

#include "kvhost/healing/monitored_node.hpp"

namespace kvhost::host {

struct StillNode final : MonitoredNode {
  int64_t steady_ms() const override { return now_ms; }
  uint64_t store_ms() const override { return 0; }
  uint64_t random_id() override { return 1; }
  uint64_t database_id() const override { return 0; }
  uint64_t feature_level() const override { return 7; }
  uint32_t role() const override { return KVH_ROLE_LEADER; }
  kvh_position applied() const override { return {}; }
  bool is_sealed() const override { return false; }
  std::chrono::nanoseconds longest_log_wait() const override { return {}; }
  std::vector<std::string> take_corrupt_tables() override { return {}; }
  engine::LastScrub last_scrub() const override { return {}; }
  Status check_table(const std::string& /*name*/) override { return {}; }
  uint64_t data_bytes() const override { return 0; }
  void scrub() override {}
  bool plugin_hangs() const override { return false; }
  bool stop() override { return has_stopped = true; }

  int64_t now_ms = 0;
  bool has_stopped = false;
};

}  // namespace kvhost::host
