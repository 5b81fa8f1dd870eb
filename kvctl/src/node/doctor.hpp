// What `kvctl doctor` reports, and its checks that span more than one node.
//
// Threads:   one.
// Errors:    none. What cannot be examined is a finding.
#pragma once

#include <string>
#include <vector>

#include "cluster/cluster_view.hpp"
#include "diagnosis/findings.hpp"

namespace kvhost::kvctl {

using support::Finding;

// Compares the members of one group with each other.
void look_at_group(const std::vector<Member>& members, std::vector<Finding>& findings);

// Compares the releases and plugins of a group and of the `others`, which belong to other shards.
void look_at_differences(const std::vector<Member>& group, const std::vector<Member>& others,
                         std::chrono::milliseconds timeout, std::vector<Finding>& findings);
// Finds outdated entries in `peers`, and members that mislead Sentinel clients.
void look_at_addresses(const std::vector<Member>& members, std::vector<Finding>& findings);
// Compares the limits of the write filters within a group. Each shard may have its own.
void look_at_quotas(const std::vector<Member>& group, std::vector<Finding>& findings);

// Asks every shard of the sharded cluster that the endpoint belongs to.
void look_at_all_shards(Invocation& call, std::vector<Finding>& findings);

}  // namespace kvhost::kvctl
