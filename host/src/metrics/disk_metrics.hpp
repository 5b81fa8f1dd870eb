// The metrics about bad disks.
//
// Threads:   any.
#pragma once

#include <vector>

#include "diagnosis/disk_health.hpp"
#include "metrics/metric_family.hpp"

namespace kvhost::host {

void collect_disk_metrics(const support::DiskHealth& disk, std::vector<MetricFamily>& out);

}  // namespace kvhost::host
