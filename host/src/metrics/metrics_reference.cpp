#include "metrics/metrics_reference.hpp"

namespace kvhost::host {
namespace {

std::string_view type_name(MetricType type) {
  switch (type) {
    case MetricType::kCounter:
      return "counter";
    case MetricType::kGauge:
      return "gauge";
    default:
      return "histogram";
  }
}

std::string labels_of(const MetricFamily& family, std::string_view quote) {
  std::string text;
  for (const auto& label : family.label_names) {
    if (!text.empty()) text += ", ";
    text += std::string(quote) + label + std::string(quote);
  }
  return text;
}

}  // namespace

std::string metrics_reference(const std::vector<MetricFamily>& families) {
  std::string page =
      "# Metrics\n\n"
      "These are the metrics that a node exports (at `http://127.0.0.1:2112/metrics` by default).\n"
      "This page is generated from the code; a test fails when it is out of date.\n\n"
      "Names have the form `kvhost_<area>_<thing>_<unit>`, use base units, and end in `_total` for "
      "counters.\n"
      "The three `kvstore_…` names are kept for compatibility. The buckets of duration histograms "
      "start\n"
      "at 10 µs and double up to 42 s. Keys and clients are not used as labels, except for the "
      "prefixes and\n"
      "users that a filter limits. Plugins add their own metrics, such as the requests of each "
      "protocol.\n\n"
      "| metric | type | labels | meaning |\n"
      "|---|---|---|---|\n";
  for (const auto& family : families) {
    page += "| `" + family.name + "` | " + std::string(type_name(family.type)) + " | " +
            labels_of(family, "`") + " | " + family.help + " |\n";
  }
  return page;
}

std::string metrics_list(const std::vector<MetricFamily>& families) {
  std::string list;
  for (const auto& family : families) {
    list += family.name + " " + std::string(type_name(family.type)) + " {" + labels_of(family, "") +
            "}\n";
  }
  return list;
}

}  // namespace kvhost::host
