#include "diagnosis/newest_data.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include "diagnosis/cluster_findings.hpp"
#include "diagnosis/disk_findings.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::support {
namespace {

struct Survivor {
  const NodeStatus* status = nullptr;
  ClusterView view;
  bool is_refused = false;
  bool is_corrupt = false;

  const std::string& id() const { return status->node.id; }
  // A deposed leader's log can be the longest, with entries that were never committed.
  auto rank(bool has_terms) const {
    return std::tuple(!is_refused, has_terms ? view.last_term : std::nullopt, view.last_index,
                      !is_corrupt);
  }
};

bool has_joined(const NodeStatus& node) { return node.replication.applied_index.value_or(0) != 0; }

std::vector<Survivor> survivors_among(const std::vector<NodeStatus>& nodes) {
  std::set<std::string> refused;
  for (const NodeStatus& node : nodes) {
    if (!node.disk || !has_joined(node)) continue;
    refused.insert(node.disk->refused_members.begin(), node.disk->refused_members.end());
    if (node.disk->is_rolled_back || node.disk->is_withdrawn) refused.insert(node.node.id);
  }
  std::vector<Survivor> survivors;
  for (const NodeStatus& node : nodes) {
    const ClusterView view = view_of(node);
    if (!has_joined(node) || !view.leader || view.is_expelled()) continue;
    const bool is_corrupt =
        !view.corruption.empty() || (node.disk && !node.disk->corrupt_table.empty());
    survivors.push_back({&node, view, refused.contains(node.node.id), is_corrupt});
  }
  return survivors;
}

// A follower may not know that its leader lacks a quorum.
bool is_quorum_lost(const std::vector<Survivor>& survivors) {
  return !survivors.empty() && std::ranges::all_of(survivors, [&](const Survivor& one) {
    const auto leader = std::ranges::find(survivors, one.view.leader, &Survivor::id);
    return is_leaderless(one.view) || (leader != survivors.end() && is_leaderless(leader->view));
  });
}

std::string remedy_with(const Survivor& newest, const std::vector<Survivor>& survivors,
                        bool do_all_answer) {
  const auto is_voter = [&](const Survivor& one) {
    const auto listed = std::ranges::find(newest.view.peers, one.id(), &ViewPeer::id);
    return !one.is_refused && (listed == newest.view.peers.end() || listed->is_voter());
  };
  const auto intact = static_cast<uint64_t>(std::ranges::count_if(survivors, is_voter));
  const auto voters =
      1 + static_cast<uint64_t>(std::ranges::count_if(newest.view.peers, &ViewPeer::is_voter));
  std::string first = do_all_answer ? "" : "first start the other members";
  if (2 * intact > voters && intact >= newest.view.write_quorum) {
    first = has_trait(newest.status->replication, KVH_TRAIT_ELECTS)
                ? "wait for an election"
                : "run `kvctl cluster promote " + shell_word(newest.id()) + "`";
  }
  return (first.empty() ? "" : first + ". If no quorum returns, ") +
         (newest.is_corrupt
              ? repair_advice(newest.id())
              : "stop all members, run `kvctl cluster recover DATA_DIR` on " + newest.id() +
                    ", and start the others with their data directories moved aside");
}

// Names what the ranking cannot weigh.
std::string caveats(const Survivor& newest, const std::vector<Survivor>& survivors,
                    const std::vector<NodeStatus>& nodes, bool has_terms) {
  std::string text;
  for (const NodeStatus& node : nodes) {
    if (has_joined(node) || !node.disk || node.disk->replacement.empty()) continue;
    text += "; " + node.node.id + " cannot open its data, which may hold later writes";
  }
  if (!newest.is_corrupt) return text;
  text += "; it is corrupt, so its repair can lose old writes";
  const Survivor& intact = *std::ranges::max_element(survivors, {}, [&](const Survivor& one) {
    return std::pair(!one.is_corrupt, one.rank(has_terms));
  });
  return intact.is_corrupt ? text : text + ", and the newest intact member is " + intact.id();
}

}  // namespace

std::optional<Finding> newest_data(const std::vector<NodeStatus>& nodes) {
  const std::vector<Survivor> survivors = survivors_among(nodes);
  if (!is_quorum_lost(survivors)) return std::nullopt;
  // The operator has chosen already. The others' data is older, but only they have a log.
  const auto seed = std::ranges::find_if(nodes, [](const NodeStatus& node) {
    return !has_joined(node) && node.engine && node.engine->version != 0;
  });
  if (seed != nodes.end()) {
    return Finding{"newest data", seed->node.id + " was recovered or restored",
                   "to form the cluster from its data, restart the other members with their "
                   "data directories moved aside"};
  }
  const bool has_terms = std::ranges::all_of(
      survivors, [](const Survivor& one) { return one.view.last_term.has_value(); });
  const Survivor& newest = *std::ranges::max_element(
      survivors, {}, [&](const Survivor& one) { return one.rank(has_terms); });
  const bool do_all_answer = nodes.size() > newest.view.peers.size();
  std::string found = newest.id() + " has the newest data";
  if (!do_all_answer) found += " of the members that answer";
  const auto is_rival = [&](const Survivor& one) {
    return &one != &newest && one.is_refused == newest.is_refused;
  };
  if (!has_terms && std::ranges::any_of(survivors, is_rival)) {
    found +=
        ", but this is uncertain: a member does not report the term of its last entry, and a "
        "deposed leader can have the longest log without the last writes";
  }
  found += caveats(newest, survivors, nodes, has_terms);
  return Finding{"newest data", found, remedy_with(newest, survivors, do_all_answer)};
}

}  // namespace kvhost::support
