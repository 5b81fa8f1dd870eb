#include "metrics/replication_metrics.hpp"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace kvhost::host {
namespace {

namespace json = boost::json;

// A number of the strategy's status that is a metric of its own.
struct StatusMetric {
  const char* name;
  MetricType type;
  std::array<const char*, 2> members;  // the first that is there
  const char* help;
};
constexpr auto kGauge = MetricType::kGauge;
constexpr auto kCounter = MetricType::kCounter;
constexpr std::array<StatusMetric, 7> kStatusMetrics = {{
    {"kvhost_replication_term",
     kGauge,
     {"term", "epoch"},
     "The current Raft term or leader-follower epoch."},
    {"kvhost_replication_commit_index",
     kGauge,
     {"commit_index", "committed_index"},
     "The highest log index known to be committed."},
    {"kvhost_replication_last_index",
     kGauge,
     {"last_index", "last_log_index"},
     "The highest index in this node's log."},
    {"kvhost_replication_quorum_failures_total",
     kCounter,
     {"quorum_failures", "quorum_failures"},
     "Requests that failed for lack of a quorum."},
    {"kvhost_replication_leader_changes_total",
     kCounter,
     {"leader_changes", "leader_changes"},
     "Leader changes seen by this node."},
    {"kvhost_replication_snapshots_sent_total",
     kCounter,
     {"snapshots_sent", "snapshots_sent"},
     "Full copies of the data sent to other nodes."},
    {"kvhost_replication_snapshots_received_total",
     kCounter,
     {"snapshots_received", "snapshots_received"},
     "Full copies of the data received from other nodes."},
}};

// What a peer's entry in the status may hold.
struct PeerMetric {
  const char* name;
  const char* member;
  const char* help;
};
constexpr std::array<PeerMetric, 3> kPeerMetrics = {{
    {"kvhost_replication_peer_connected", "connected", "1 while the peer can be reached."},
    {"kvhost_replication_peer_lag_entries", "lag",
     "Number of log entries by which the peer lags behind."},
    {"kvhost_replication_peer_rtt_seconds", "rtt_seconds",
     "The most recent round-trip time to the peer."},
}};

constexpr std::array<std::string_view, 4> kRoles = {"leader", "follower", "candidate", "learner"};

std::optional<double> number_of(const json::object& from, std::string_view member) {
  const json::value* found = from.if_contains({member.data(), member.size()});
  if (found == nullptr) return std::nullopt;
  if (found->is_bool()) return found->get_bool() ? 1 : 0;
  if (found->is_object()) return number_of(found->get_object(), "counter");
  boost::system::error_code failure;
  const double value = found->to_number<double>(failure);
  if (failure) return std::nullopt;
  return value;
}

std::string text_of(const json::object& from, std::string_view member) {
  const json::value* found = from.if_contains({member.data(), member.size()});
  return found != nullptr && found->is_string() ? std::string(found->get_string()) : std::string();
}

MetricFamily family(const char* name, const char* help, MetricType type,
                    std::vector<std::string> labels = {}) {
  return {name, help, type, std::move(labels), {}, {}};
}

MetricFamily role_family(const json::object& status, uint32_t told_role) {
  auto roles =
      family("kvhost_replication_role", "1 for this node's current role.", kGauge, {"role"});
  const bool is_told = told_role >= 1 && told_role <= kRoles.size();
  std::string mine = text_of(status, "role");
  if (mine.empty() && is_told) mine = kRoles[told_role - 1];
  for (const auto role : kRoles) roles.add(mine == role ? 1 : 0, {std::string(role)});
  return roles;
}

bool has_leader(const support::ClusterView& view, const Ordering& ordering) {
  if (ordering.facts().role == KVH_ROLE_LEADER) return true;
  if (!view.leader) return ordering.leader_hint().has_value();
  return !view.leader->empty() && !view.is_cut_off_from_leader();
}

// A strategy's status need not repeat what its view says.
void complete_from_view(const support::ClusterView& view, json::object& status) {
  if (view.term) status.emplace("term", *view.term);
  if (view.commit_index) status.emplace("commit_index", *view.commit_index);
  if (view.last_index) status.emplace("last_index", *view.last_index);
  json::array peers;
  for (const support::ViewPeer& peer : view.peers) {
    json::object one{{"id", peer.id}, {"connected", peer.connected == true}};
    if (peer.lag) one["lag"] = *peer.lag;
    peers.push_back(std::move(one));
  }
  status.emplace("peers", std::move(peers));
}

json::object status_of(const Ordering& ordering) {
  boost::system::error_code failure;
  json::value parsed = json::parse(ordering.status(), failure);
  return parsed.is_object() ? std::move(parsed.get_object()) : json::object();
}

void add_peers(const json::object& status, std::vector<MetricFamily>& out) {
  const json::value* const peers = status.if_contains("peers");
  for (const PeerMetric& metric : kPeerMetrics) {
    auto shown = family(metric.name, metric.help, kGauge, {"peer"});
    if (peers != nullptr && peers->is_array()) {
      for (const json::value& peer : peers->get_array()) {
        if (!peer.is_object()) continue;
        const auto value = number_of(peer.get_object(), metric.member);
        if (value) shown.add(*value, {text_of(peer.get_object(), "id")});
      }
    }
    out.push_back(std::move(shown));
  }
}

void add_own(const ReplicaFacts& facts, std::vector<MetricFamily>& out) {
  const auto add = [&](const char* name, MetricType type, uint64_t value, const char* help) {
    out.push_back(family(name, help, type));
    out.back().add(static_cast<double>(value));
  };
  add("kvhost_replication_applied_index", kGauge, facts.applied_index,
      "The highest log index that this node has applied.");
  add("kvhost_replication_durable_index", kGauge, facts.durable_index,
      "The highest log index whose writes are flushed to this node's tables.");
  add("kvhost_replication_checkpoints_total", kCounter, facts.checkpoints_opened,
      "Checkpoints created to send to other nodes.");
  add("kvhost_replication_checkpoint_read_bytes_total", kCounter, facts.checkpoint_bytes_read,
      "Checkpoint bytes read to send to other nodes.");
  add("kvhost_replication_installs_begun_total", kCounter, facts.installs_begun,
      "Checkpoints that this node started to receive.");
  add("kvhost_replication_installs_total", kCounter, facts.installs_committed,
      "Received checkpoints that replaced this node's data.");
  add("kvhost_replication_install_write_bytes_total", kCounter, facts.install_bytes_written,
      "Checkpoint bytes received from other nodes.");
}

}  // namespace

void ReplicationMetrics::add_log_syncs(engine::DurationHistogram& total) const {
  const json::object status = status_of(ordering_);
  const json::value* const syncs = status.if_contains("log_syncs");
  const json::value* const counts =
      syncs != nullptr && syncs->is_object() ? syncs->get_object().if_contains("counts") : nullptr;
  if (counts == nullptr || !counts->is_array()) return;
  boost::system::error_code failure;
  for (std::size_t i = 0; i < std::min(counts->get_array().size(), total.counts.size()); ++i) {
    const auto count = counts->get_array()[i].to_number<uint64_t>(failure);
    total.counts[i] += count;
    total.count += count;
  }
  if (const json::value* const sum = syncs->get_object().if_contains("sum_ns")) {
    total.sum_ns += sum->to_number<uint64_t>(failure);
  }
}

void ReplicationMetrics::collect(std::vector<MetricFamily>& out) {
  const support::ClusterView view = ordering_.view();
  json::object status = status_of(ordering_);
  complete_from_view(view, status);
  out.push_back(family("kvhost_replication_has_leader",
                       "1 while this node is the leader or is connected to the leader.", kGauge));
  out.back().add(has_leader(view, ordering_) ? 1 : 0);
  const ReplicaFacts facts = ordering_.facts();
  out.push_back(role_family(status, facts.role));
  for (const StatusMetric& metric : kStatusMetrics) {
    auto shown = family(metric.name, metric.help, metric.type);
    for (const char* const member : metric.members) {
      const auto value = number_of(status, member);
      if (!value) continue;
      shown.add(*value);
      break;
    }
    out.push_back(std::move(shown));
  }
  add_peers(status, out);
  add_own(facts, out);
}

}  // namespace kvhost::host
