#include "metrics/disk_metrics.hpp"

namespace kvhost::host {

void collect_disk_metrics(const support::DiskHealth& disk, std::vector<MetricFamily>& out) {
  const auto add = [&out](MetricType type, const char* name, auto value, const char* help) {
    add_family(out, type, name, help).add(static_cast<double>(value));
  };
  constexpr MetricType kGauge = MetricType::kGauge;
  add(kGauge, "kvhost_disk_hanging", disk.hangs,
      "1 while a write or a sync of a log has taken more than 10 s.");
  add(kGauge, "kvhost_disk_rolled_back_members", disk.refused_members.size(),
      "Running members that this node refuses, because their disks were rolled back.");
  add(kGauge, "kvhost_disk_replacing", !disk.replacement.empty(),
      "1 while this member replaces itself, or waits to.");
  add(kGauge, "kvhost_disk_damaged_directory", !disk.damaged_directory.empty(),
      "1 while the directory damaged holds the files from before a replacement.");
  add(kGauge, "kvhost_disk_corrupt_table", !disk.corrupt_table.empty(),
      "1 while the database has a table that is known to be corrupt.");
  add(MetricType::kCounter, "kvhost_disk_rebuilds_total", disk.rebuilds,
      "How often a copy of a peer's data has replaced a database with a corrupt table.");
  add(kGauge, "kvhost_comparison_differing_members", disk.differing_members.size(),
      "Members whose data differed from this node's in their last comparison.");
  add(kGauge, "kvhost_comparison_withdrawn", disk.is_withdrawn,
      "1 if this member has stopped serving, because its data differs from that of a majority.");
  add(kGauge, "kvhost_comparison_last_timestamp_seconds",
      static_cast<double>(disk.last_comparison_ms) / 1000,
      "The Unix time of the last comparison that this member has finished since it started, or 0.");
}

}  // namespace kvhost::host
