#include "support/newest_data.hpp"

#include <algorithm>
#include <set>

#include "kvhost/shell_text.hpp"
#include "support/cluster_findings.hpp"

namespace kvhost::support {

std::optional<Finding> newest_data(const std::vector<NodeStatus>& nodes) {
  std::set<std::string> refused;
  std::vector<const NodeStatus*> candidates;
  for (const NodeStatus& node : nodes) {
    if (node.replication.applied_index.value_or(0) == 0 || !node.disk) continue;
    refused.insert(node.disk->refused_members.begin(), node.disk->refused_members.end());
    candidates.push_back(&node);
  }
  const auto lacks_leader = [](const NodeStatus* node) { return is_leaderless(view_of(*node)); };
  if (refused.empty() || !std::ranges::all_of(candidates, lacks_leader)) return std::nullopt;
  // The operator has chosen already. The others' data is older, but only they have a log.
  const auto seed = std::ranges::find_if(nodes, [](const NodeStatus& node) {
    return node.replication.applied_index.value_or(0) == 0 && node.engine &&
           node.engine->version != 0;
  });
  if (seed != nodes.end()) {
    return Finding{"newest data", seed->node.id + " was recovered or restored",
                   "to form the cluster from its data, restart the other members with their "
                   "data directories moved aside"};
  }
  // A member's term also rises without writes, so it says less than being refused by nobody.
  const NodeStatus* const newest = std::ranges::max(candidates, {}, [&](const NodeStatus* node) {
    return std::pair(!refused.contains(node->node.id), view_of(*node).last_index);
  });
  const std::string& id = newest->node.id;
  const bool are_all = candidates.size() > view_of(*newest).peers.size();
  const auto intact = static_cast<std::size_t>(std::ranges::count_if(
      candidates, [&](const NodeStatus* node) { return !refused.contains(node->node.id); }));
  std::string first = are_all ? "" : "first start the other members";
  if (2 * intact > view_of(*newest).peers.size() + 1) {
    first = has_trait(newest->replication, KVH_TRAIT_ELECTS)
                ? "wait for an election"
                : "run `kvctl cluster promote " + shell_word(id) + "`";
  }
  return Finding{"newest data",
                 id + " has the newest data" + (are_all ? "" : " of the members that answer"),
                 (first.empty() ? "" : first + ". If no quorum returns, ") +
                     "stop all members, run `kvctl cluster recover DATA_DIR` on " + id +
                     ", and start the others with their data directories moved aside"};
}

}  // namespace kvhost::support
