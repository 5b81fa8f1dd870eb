// Checks the [replication] section to which a running node is asked to change. An error that only
// the restart found would leave the cluster without a strategy.
//
// Threads:   the control thread.
// Lifetime:  values.
// Errors:    CONFIG_ERROR.
#pragma once

#include <string>
#include <vector>

#include "config/option_values.hpp"
#include "diagnosis/change_steps.hpp"
#include "kvhost/result.hpp"
#include "node/node_plan.hpp"

namespace kvhost::host {

struct NextSection {
  std::string strategy;
  OptionValues options;

  // Requires that the options suit a cluster of these members.
  Status check_members(const std::vector<std::string>& members, const std::string& self) const;
  // What kvctl compares between the members.
  Result<support::PreparedSection> describe() const;
};

// Requires that the components can listen on their addresses, once the node has closed its own,
// which are `held`. The error has the code of the failed call.
Status check_ports(const NodePlan& plan, const std::vector<std::string>& held);

}  // namespace kvhost::host
