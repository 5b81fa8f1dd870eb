// The section "findings": what `kvctl doctor` would report, as far as this node knows it.
//
// Threads:   any.
#pragma once

#include "diagnosis/findings.hpp"

namespace kvhost::host {

boost::json::object own_findings(const support::NodeSections& sections);

}  // namespace kvhost::host
