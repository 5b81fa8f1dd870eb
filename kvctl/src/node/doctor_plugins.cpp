// doctor: the nodes whose release, plugins, compaction policy or quotas differ.
#include <algorithm>
#include <map>
#include <set>

#include "cluster/all_nodes.hpp"
#include "json_path.hpp"
#include "kvhost/abi/compaction.h"
#include "node/doctor.hpp"

namespace kvhost::kvctl {
namespace {

// What each node has, by the node's name.
using ByNode = std::map<std::string, std::string>;

struct Inventory {
  ByNode releases;
  ByNode policies;
  std::map<std::string, ByNode> plugins;  // the versions that run, by plugin id
  std::set<std::string> expected;         // the ids of the plugins that have more than policies
  std::set<std::string> strategies;       // the ids of those that a reload cannot replace

  // A node that does not answer has a finding of its own.
  void add(const Member& member, std::chrono::milliseconds timeout) {
    if (!member.reached() || !member.status.engine) return;
    const auto section = ask_section(*member.client, "plugins", timeout);
    if (!section) return;
    const std::string name = name_with_shard(member);
    releases[name] = member.status.node.version;
    policies[name] = member.status.engine->compaction_policy;
    for (const support::ListedPlugin& plugin : from_json<NodePlugins>(*section).plugins) {
      if (!plugin.is_running() || !plugin.id || !plugin.components) continue;
      plugins[*plugin.id][name] = plugin.version.value_or("");
      for (const support::ListedComponent& component : *plugin.components) {
        if (component.kind != KVH_KIND_COMPACTION) expected.insert(*plugin.id);
        if (component.kind == KVH_KIND_REPLICATION) strategies.insert(*plugin.id);
      }
    }
  }
};

// It is a warning, because members differ during every rolling upgrade.
void compare_nodes(const std::string& subject, const ByNode& values, const char* remedy,
                   std::vector<Finding>& findings) {
  std::map<std::string, std::string> nodes_by_value;
  for (const auto& [node, value] : values) {
    std::string& nodes = nodes_by_value[value];
    nodes += (nodes.empty() ? "" : ", ") + node;
  }
  if (nodes_by_value.size() < 2) return;
  std::string found;
  for (const auto& [value, nodes] : nodes_by_value) {
    found.append(found.empty() ? subject + " differs: " : "; ").append(value).append(" on ") +=
        nodes;
  }
  findings.push_back(
      {.check = "differences", .found = found, .remedy = remedy, .is_warning = true});
}

// A plugin reload replaces only running components whose files have changed, and never a strategy.
const char* remedy_for_plugin(bool is_strategy, bool is_missing) {
  if (is_strategy) {
    return is_missing
               ? "run `kvctl cluster status`, which explains why the nodes run different strategies"
               : "give the nodes the same file, and restart them one at a time";
  }
  return is_missing ? "give the nodes the same file and sections, and send them SIGHUP"
                    : "give the nodes the same file, and run `kvctl plugin reload --all`";
}

}  // namespace

void look_at_quotas(const std::vector<Member>& group, std::vector<Finding>& findings) {
  std::map<std::string, ByNode> limits;
  std::map<std::string, std::vector<std::string>> nodes_by_filter;
  for (const Member& member : group) {
    for (const support::FilterSummary& filter : member.status.filters) {
      nodes_by_filter[filter.name].push_back(member.node());
    }
  }
  for (const Member& member : group) {
    for (const support::FilterSummary& filter : member.status.filters) {
      for (const support::LimitSummary& limit : filter.limits) {
        ByNode& values = limits["the limit of " + filter.name + " for the " + limit.scope + " \"" +
                                limit.name + "\" in " + limit.unit];
        for (const std::string& node : nodes_by_filter[filter.name])
          values.try_emplace(node, "none");
        values[member.node()] = std::to_string(limit.limit);
      }
    }
  }
  for (const auto& [subject, values] : limits) {
    compare_nodes(subject, values,
                  "give the members the same [[filter]] sections, and send them SIGHUP", findings);
  }
}

void look_at_differences(const std::vector<Member>& group, const std::vector<Member>& others,
                         std::chrono::milliseconds timeout, std::vector<Finding>& findings) {
  Inventory all;
  for (const Member& member : group) all.add(member, timeout);
  for (const Member& member : others) all.add(member, timeout);
  compare_nodes("the release", all.releases, "finish the upgrade, or the return", findings);
  compare_nodes("the compaction policy", all.policies,
                "run `kvctl compaction use NAME --all`, and compare [compaction] in the files",
                findings);
  for (auto& [id, versions] : all.plugins) {
    if (versions == all.releases) continue;  // The plugin comes with the release.
    const bool is_missing = all.expected.contains(id) && versions.size() < all.releases.size();
    for (const auto& node : all.releases) {
      if (is_missing) versions.try_emplace(node.first, "not running");
    }
    compare_nodes("the plugin " + id, versions,
                  remedy_for_plugin(all.strategies.contains(id), is_missing), findings);
  }
}

}  // namespace kvhost::kvctl
