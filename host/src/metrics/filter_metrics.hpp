// The metrics of the write filters and of the limits that they report.
//
// Threads:   any.
#pragma once

#include <vector>

#include "diagnosis/filter_summary.hpp"
#include "metrics/metric_family.hpp"

namespace kvhost::host {

void collect_filter_metrics(const std::vector<support::FilterSummary>& filters,
                            std::vector<MetricFamily>& out);

}  // namespace kvhost::host
