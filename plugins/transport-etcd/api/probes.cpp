// The checks with which orchestrators and load balancers probe a member. They answer from the
// node's readiness and do not read keys, so they need no login and never wait for a quorum.
#include <array>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <string>

#include "api/handlers.hpp"
#include "server/connection.hpp"

namespace kvhost::etcd {
namespace {

// The names and values that probes use need no escapes.
bool has_parameter(const Rpc& rpc, const std::string& name, const std::string& value = {}) {
  const std::string query = "&" + rpc.head.query + "&";
  const auto has = [&](const std::string& rest) {
    return query.find("&" + name + rest) != std::string::npos;
  };
  return value.empty() ? has("&") || has("=") : has("=" + value + "&");
}

// A node listens only after it has opened its data, so only a plugin that hangs can fail this.
std::string local_read_failure(const Rpc& rpc) {
  const auto section = rpc.store().session_info(KVH_NO_CLIENT, "health");
  if (!section) return {};
  const boost::json::value health = boost::json::parse(*section);
  const boost::json::value* const reason = health.as_object().if_contains("reason");
  return reason == nullptr ? "" : std::string(reason->as_string());
}

// Returns an empty string for a healthy member.
std::string health_failure(const Rpc& rpc) {
  const ClusterView& cluster = rpc.loop().refresh_cluster();
  const Readiness ready = readiness_of(rpc);
  // Without a fault of its own, a member refuses only writes if the other members' disks are full.
  const bool is_full =
      cluster.is_full || (!ready.obstacles.empty() && ready.serves_reads && !cluster.has_fault);
  const std::string alarm = cluster.is_corrupt ? "CORRUPT" : is_full ? "NOSPACE" : "";
  if (!alarm.empty() && !has_parameter(rpc, "exclude", alarm)) return "ALARM " + alarm;
  if (has_parameter(rpc, "serializable", "true")) return local_read_failure(rpc);
  if (ready.obstacles.empty() || (!alarm.empty() && ready.serves_reads)) return {};
  return cluster.leader_id == 0 ? "RAFT NO LEADER" : "RANGE ERROR:" + ready.obstacles.front();
}

struct ProbeCheck {
  std::string_view probe;
  std::string_view name;
  std::string (*failure)(const Rpc& rpc);
};

constexpr std::array<ProbeCheck, 5> kProbeChecks = {{
    {"/livez", "serializable_read", &local_read_failure},
    {"/readyz", "data_corruption",
     [](const Rpc& rpc) -> std::string {
       return rpc.loop().refresh_cluster().is_corrupt ? "alarm activated: CORRUPT" : "";
     }},
    {"/readyz", "serializable_read", &local_read_failure},
    {"/readyz", "linearizable_read",
     [](const Rpc& rpc) -> std::string {
       const Readiness ready = readiness_of(rpc);
       return ready.serves_reads ? "" : ready.obstacles.front();
     }},
    {"/readyz", "non_learner",
     [](const Rpc& rpc) -> std::string {
       return rpc.loop().cluster().is_learner ? "not supported for learner" : "";
     }},
}};

bool serve_checks(Rpc& rpc) {
  const std::string_view path = rpc.head.path;
  bool is_probe = false;
  bool has_failed = false;
  std::string report;
  for (const ProbeCheck& check : kProbeChecks) {
    if (!path.starts_with(check.probe)) continue;
    const std::string name(check.name);
    const std::string_view rest = path.substr(check.probe.size());
    if (!rest.empty() && rest != "/" + name) continue;
    is_probe = true;
    if (rest.empty() && has_parameter(rpc, "exclude", name)) continue;
    const std::string failure = check.failure(rpc);
    has_failed = has_failed || !failure.empty();
    report.append(failure.empty() ? "[+]" : "[-]").append(name);
    report.append(failure.empty() ? " ok" : " failed: ").append(failure).append("\n");
  }
  if (!is_probe) return false;
  if (!has_failed) report = has_parameter(rpc, "verbose") ? report + "ok\n" : "ok\n";
  rpc.send_page(has_failed ? 503 : 200, "text/plain", report);
  return true;
}

}  // namespace

Readiness readiness_of(const Rpc& rpc) {
  const auto section = rpc.store().session_info(KVH_NO_CLIENT, "ready");
  if (!section) return {{section.error().message()}};
  Readiness ready = Readiness::parse(*section);
  if (rpc.tracking().tracked_from(rpc.environment().options.space) == 0) {
    ready.obstacles.emplace_back("the key space is not tracked yet");
    ready.serves_reads = false;
  }
  return ready;
}

Task serve_health(Rpc& rpc, const pb::HealthCheckRequest& request,
                  pb::HealthCheckResponse& response) {
  if (!request.service().empty())
    co_return ApiError{GrpcCode::kNotFound, "unknown service"}.status();
  // As in etcd, this is a check of liveness. Without a quorum, serializable reads still work.
  const bool serves = !rpc.connection().is_draining() && local_read_failure(rpc).empty();
  response.set_status(serves ? pb::HealthCheckResponse::SERVING
                             : pb::HealthCheckResponse::NOT_SERVING);
  co_return {};
}

bool serve_page(Rpc& rpc) {
  if (rpc.head.path == "/version") {
    const std::string& version = rpc.environment().options.reported_version;
    const boost::json::object body{{"etcdserver", version},
                                   {"etcdcluster", version.substr(0, version.rfind('.')) + ".0"}};
    rpc.send_page(200, "application/json", boost::json::serialize(body));
    return true;
  }
  if (rpc.head.path != "/health") return serve_checks(rpc);
  const std::string failure = health_failure(rpc);
  const boost::json::object body{{"health", failure.empty() ? "true" : "false"},
                                 {"reason", failure}};
  rpc.send_page(failure.empty() ? 200 : 503, "application/json", boost::json::serialize(body));
  return true;
}

}  // namespace kvhost::etcd
