// Checks the [replication] section to which a running node is asked to change. An error that only
// the restart found would leave the cluster without a strategy.
//
// Threads:   the control thread.
// Lifetime:  values.
// Errors:    CONFIG_ERROR.
#pragma once

#include <boost/json.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "config/option_values.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

struct NextSection {
  std::string strategy;
  uint64_t traits = 0;
  OptionValues options;

  // Requires that the port is free, unless the running strategy holds it.
  Status check_port(const OptionValues& running) const;
  // Requires that the options suit a cluster of these members.
  Status check_members(const std::vector<std::string>& members, const std::string& self) const;
  // What kvctl compares between the members.
  boost::json::object describe() const;
};

}  // namespace kvhost::host
