#include "metrics/owner_metrics.hpp"

#include <algorithm>

namespace kvhost::host {

void collect_storage_metrics(const NodeFindings& found, std::vector<MetricFamily>& out) {
  add_family(out, MetricType::kGauge, "kvhost_disk_free_bytes",
             "Free space on the file system of the data directory, in bytes.")
      .add(static_cast<double>(found.disk_free_bytes));
  add_family(out, MetricType::kGauge, "kvhost_disk_size_bytes",
             "Size of the file system of the data directory, in bytes.")
      .add(static_cast<double>(found.disk_size_bytes));
  add_family(out, MetricType::kGauge, "kvhost_backup_last_success_timestamp_seconds",
             "The Unix time of the last successful backup of this node, or 0 if there was none.")
      .add(static_cast<double>(found.last_backup_ms) / 1000);
}

void collect_membership_metrics(const NodeFindings& found, std::vector<MetricFamily>& out) {
  add_family(out, MetricType::kGauge, "kvhost_clock_skew_seconds",
             "How far the system clock is ahead of the clock that the store uses for key expiry; "
             "negative if it is behind.")
      .add(static_cast<double>(found.clock_skew_ms) / 1000);
  add_family(out, MetricType::kGauge, "kvhost_cluster_feature_level",
             "The highest feature level (version of the replicated data format) that every cluster "
             "member supports.")
      .add(static_cast<double>(found.feature_level));
}

void collect_reload_metrics(const NodeFindings& found, std::vector<MetricFamily>& out) {
  add_family(out, MetricType::kGauge, "kvhost_config_last_reload_successful",
             "0 if the last reload of the configuration has failed, and otherwise 1.")
      .add(found.has_last_reload_failed ? 0 : 1);
  add_family(out, MetricType::kGauge, "kvhost_config_pending_restart_options",
             "Changes that the last reload has read, and that take effect only after a restart.")
      .add(static_cast<double>(found.pending_restart.size()));
  add_family(out, MetricType::kGauge, "kvhost_config_file_changed",
             "1 if the configuration file differs from the one that the node last applied.")
      .add(found.has_config_changed ? 1 : 0);
}

void collect_access_metrics(const NodeFindings& found, std::vector<MetricFamily>& out) {
  add_family(out, MetricType::kCounter, "kvhost_audit_dropped_events_total",
             "Audit events that were dropped because the queue was full or the file could not be "
             "written.")
      .add(static_cast<double>(found.dropped_audit_events));
  MetricFamily& expiry = add_family(
      out, MetricType::kGauge, "kvhost_certificate_expiry_timestamp_seconds",
      "The Unix time at which the first certificate in a loaded file expires. The use is server, "
      "client_ca, peer, peer_ca or shard.",
      {"use"});
  for (const CertificateExpiry& certificate : found.certificates) {
    expiry.add(static_cast<double>(certificate.expires_at_s), {certificate.use});
  }
}

void collect_encryption_metrics(const support::EncryptionSummary& summary,
                                std::vector<MetricFamily>& out) {
  const bool is_on = !summary.write_key.empty() && summary.write_key != support::kPlaintextName;
  add_family(out, MetricType::kGauge, "kvhost_encryption_enabled",
             "1 if the node encrypts the data that it writes.")
      .add(is_on ? 1 : 0);
  const auto old_keys = std::ranges::count_if(
      summary.needed_keys, [&](const std::string& key) { return key != summary.preferred_key; });
  add_family(out, MetricType::kGauge, "kvhost_encryption_old_keys",
             "The keys other than the preferred one that the node's data still has. Plain text "
             "counts as a key.")
      .add(static_cast<double>(old_keys));
}

void collect_plugin_metrics(const std::vector<PluginMetric>& plugins,
                            std::vector<MetricFamily>& out) {
  MetricFamily& info = add_family(out, MetricType::kGauge, "kvhost_plugin_info",
                                  "A plugin component that is in use; always 1.",
                                  {"plugin", "version", "kind", "component"});
  for (const PluginMetric& one : plugins) {
    info.add(1, {one.plugin_id, one.version, one.kind, one.component});
  }
  MetricFamily& faults =
      add_family(out, MetricType::kCounter, "kvhost_plugin_faults_total",
                 "Faults of a plugin component: exceptions, invalid results, timeouts, hangs, and "
                 "calls that were completed twice or never.",
                 {"plugin", "component"});
  for (const PluginMetric& one : plugins) {
    faults.add(static_cast<double>(one.faults), {one.plugin_id, one.component});
  }
}

}  // namespace kvhost::host
