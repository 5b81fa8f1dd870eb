#include "admin/readiness.hpp"

#include <boost/json.hpp>
#include <utility>

#include "shard/shard_info.hpp"
#include "support/json_path.hpp"

namespace kvhost::host {
namespace {

// A status that does not parse is null, and so reports nothing.
boost::json::value strategy_status(const Ordering& ordering) {
  boost::system::error_code ignored;
  return boost::json::parse(ordering.status(), ignored);
}

std::optional<std::string> obstacle_in(const boost::json::value& status) {
  const auto* const obstacle = support::member_of(status, {"obstacle"});
  if (obstacle != nullptr && obstacle->is_string() && !obstacle->get_string().empty()) {
    return std::string(obstacle->get_string());
  }
  const auto* const leader = support::member_of(status, {"leader"});
  if (leader != nullptr && leader->is_string() && leader->get_string().empty()) {
    return "no leader is known";
  }
  return std::nullopt;
}

std::optional<std::string> lag_in(const boost::json::value& status, AdminParts& admin) {
  if (support::member_of(status, {"leader_commit_index"}) == nullptr) return std::nullopt;
  const auto commit = static_cast<uint64_t>(support::number_at(status, {"leader_commit_index"}));
  const uint64_t applied = admin.core.ordering->facts().applied_index;
  if (admin.catch_up.sample(commit, applied, monotonic_ns())) return std::nullopt;
  if (commit == 0) return "no leader with a quorum has confirmed that this node has caught up";
  return "this node is catching up: it has applied index " + std::to_string(applied) + " of " +
         std::to_string(commit);
}

}  // namespace

Readiness readiness_of(AdminParts& admin) {
  Readiness found;
  const auto add = [&found](std::string reason, bool spares_reads = false) {
    found.reasons.push_back(std::move(reason));
    found.serves_reads = found.serves_reads && spares_reads;
  };
  if (const Status serving = admin.core.check_serving(); !serving) add(serving.message());
  if (engine::Engine* const engine = admin.core.engine.load()) {
    if (const Status fault = admin.core.space.refusal(*engine); !fault) {
      add("writes are refused: " + fault.to_string(), /*spares_reads=*/true);
    }
    if (const auto obstacle = shard_obstacle(admin.router, *engine)) add(*obstacle);
  }
  if (admin.core.ordering != nullptr) {
    const boost::json::value status = strategy_status(*admin.core.ordering);
    if (const auto obstacle = obstacle_in(status)) {
      add("replication strategy " + admin.core.ordering->name() + ": " + *obstacle,
          support::text_at(status, {"serves_reads"}) == "true");
    }
    // Without a leader, the lag is only a consequence.
    if (const auto lag = lag_in(status, admin); lag && found.serves_reads) add(*lag);
  }
  if (admin.core.node != nullptr) {
    for (std::string& reason : admin.core.node->not_ready_reasons()) add(std::move(reason));
  }
  return found;
}

std::optional<std::string> obstacle_of(const Ordering& ordering) {
  return obstacle_in(strategy_status(ordering));
}

}  // namespace kvhost::host
