// Tells the nodes of different clusters apart. They may have the same node ids and addresses.
//
// Threads:   any.
// Errors:    check_one_cluster() returns them.
#pragma once

#include <vector>

#include "cluster/cluster_view.hpp"

namespace kvhost::kvctl {

// The reason of check_one_cluster() for clusters with the same strategy and cluster_id.
inline constexpr std::string_view kFormedSeparately = "formed-separately";

// True if both nodes replicate, and report different strategies or cluster ids. A strategy need
// not report a cluster id.
bool are_in_different_clusters(const Member& one, const Member& other);

// Fails with INVALID_ARGUMENT if two of the nodes are in different clusters.
Status check_one_cluster(const std::vector<Member>& members);
// The same for a change of the members, which is how an operator removes a stale one. If the
// clusters have one name and only one of them can write, the nodes of the others count as
// unreached.
Status choose_working_cluster(std::vector<Member>& members);

// Explains why a member that runs its saved section has no leader. Empty if there is no such
// member.
std::string stranded_member_advice(const std::vector<Member>& members);
// Appends that explanation to the error.
Status with_stranded_member(const Status& error, const std::vector<Member>& members);

}  // namespace kvhost::kvctl
