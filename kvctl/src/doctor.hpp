// What `kvctl doctor` reports, and its checks that span more than one node.
//
// Threads:   one.
// Errors:    none. What cannot be examined is a finding.
#pragma once

#include <string>
#include <vector>

#include "cluster_view.hpp"

namespace kvhost::kvctl {

struct Finding {
  std::string check;
  std::string found;
  std::string remedy;  // empty: all is well
  bool is_examined = true;
  // A risk rather than a fault: it has a remedy, but does not change the exit code.
  bool is_warning = false;
};

// Compares the members of one group with each other.
void look_at_group(const std::vector<Member>& members, std::vector<Finding>& findings);

// Asks every shard of the sharded cluster that the endpoint belongs to.
void look_at_all_shards(Invocation& call, std::vector<Finding>& findings);

}  // namespace kvhost::kvctl
