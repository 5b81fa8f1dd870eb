// Tells the nodes of different clusters apart. They may have the same node ids and addresses.
//
// Threads:   any.
// Errors:    check_one_cluster() returns them.
#pragma once

#include <vector>

#include "cluster/cluster_view.hpp"

namespace kvhost::kvctl {

// True if both nodes replicate, and report different strategies or cluster ids. A strategy need
// not report a cluster id.
bool are_in_different_clusters(const Member& one, const Member& other);

// Fails with INVALID_ARGUMENT if two of the nodes are in different clusters.
Status check_one_cluster(const std::vector<Member>& members);

}  // namespace kvhost::kvctl
