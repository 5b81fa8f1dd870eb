#include "metrics/filter_metrics.hpp"

#include <map>
#include <string>
#include <utility>

#include "kvhost/abi/filter.h"

namespace kvhost::host {

void collect_filter_metrics(const std::vector<support::FilterSummary>& filters,
                            std::vector<MetricFamily>& out) {
  // One component may run several times, but Prometheus rejects two samples with the same labels.
  std::map<std::string, uint64_t> refusals_by_name;
  std::map<std::vector<std::string>, const support::LimitSummary*> fullest_by_labels;
  for (const support::FilterSummary& filter : filters) {
    refusals_by_name[filter.name] += filter.refusals;
    for (const support::LimitSummary& one : filter.limits) {
      auto& fullest = fullest_by_labels[{filter.name, one.scope, one.name, one.unit}];
      if (fullest == nullptr || one.share() > fullest->share()) fullest = &one;
    }
  }
  const auto family = [](MetricType type, const char* name, const char* help,
                         std::vector<std::string> labels) {
    return MetricFamily{name, help, type, std::move(labels), {}, {}};
  };
  MetricFamily refusals = family(MetricType::kCounter, "kvhost_filter_refusals_total",
                                 "Attempts to write that a filter has refused.", {"filter"});
  MetricFamily ratio =
      family(MetricType::kGauge, "kvhost_filter_usage_ratio",
             "The use of a filter's limit, such as a quota, divided by that limit.",
             {"filter", "scope", "name", "unit"});
  MetricFamily limit = family(MetricType::kGauge, "kvhost_filter_limit_bytes",
                              "A filter's limit of stored bytes.", {"filter", "scope", "name"});
  MetricFamily usage = family(MetricType::kGauge, "kvhost_filter_used_bytes",
                              "The bytes that count against that limit.", limit.label_names);
  for (const auto& [name, count] : refusals_by_name) {
    refusals.add(static_cast<double>(count), {name});
  }
  for (const auto& [labels, one] : fullest_by_labels) {
    const auto used = one->used;
    if (used) ratio.add(one->share(), labels);
    if (one->unit != KVH_LIMIT_UNIT_BYTES) continue;
    const std::vector<std::string> without_unit(labels.begin(), labels.end() - 1);
    limit.add(static_cast<double>(one->limit), without_unit);
    if (used) usage.add(static_cast<double>(*used), without_unit);
  }
  out.insert(out.end(), {refusals, ratio, limit, usage});
}

}  // namespace kvhost::host
