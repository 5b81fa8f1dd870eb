// doctor: the nodes whose release, plugins or compaction policy differ.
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

}  // namespace

void look_at_differences(Invocation& call, const std::vector<Member>& group,
                         std::vector<Finding>& findings) {
  Inventory all;
  for (const Member& member : group) all.add(member, call.timeout);
  if (const auto others =
          look_at_other_shards(call, *std::ranges::find_if(group, &Member::reached))) {
    for (const Member& member : *others) all.add(member, call.timeout);
  }
  compare_nodes("the release", all.releases, "finish the upgrade", findings);
  compare_nodes("the compaction policy", all.policies,
                "run `kvctl compaction use NAME --all`, and compare [compaction] in the files",
                findings);
  for (auto& [id, versions] : all.plugins) {
    if (versions == all.releases) continue;  // The plugin comes with the release.
    for (const auto& node : all.releases) {
      if (all.expected.contains(id)) versions.try_emplace(node.first, "not running");
    }
    compare_nodes("the plugin " + id, versions,
                  "give the nodes the same file and sections, and run `kvctl plugin reload --all`",
                  findings);
  }
}

}  // namespace kvhost::kvctl
