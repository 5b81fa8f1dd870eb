#include "adapters/filter_adapter.hpp"

#include <string>
#include <vector>

#include "kvhost/filter.hpp"
#include "plugin/plugin_words.hpp"
#include "support/line_text.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {

Status FilterAdapter::check(const kvh_filtered_write& write) {
  static constexpr support::CallSite kCheckWrite{"check_write", true};
  const support::WatchedCall watched(kCheckWrite, instance_.self());
  kvh_error error = detail::make_error();
  const int32_t code = table_->check_write(instance_.self(), &write, &error);
  return code == KVH_OK ? Status() : refusal(code, error);
}

Status FilterAdapter::refusal(int32_t code, const kvh_error& error) {
  Status answer = plugin_words(code, &error);
  // The message may quote a key, and must fit a line of Redis's protocol or a string of gRPC.
  std::string text = support::printable(answer.message());
  if (is_filter_refusal(answer.code())) {
    refusals_.fetch_add(1, std::memory_order_relaxed);
    answer = answer.with_message("the filter " + instance_.name() + " refused the write: " + text);
  } else {
    faults_.fetch_add(1, std::memory_order_relaxed);
    if (answer.code() != StatusCode::PLUGIN_ERROR) {
      text = "a filter must not answer " + std::string(answer.info().name) + ": " + text;
    }
    instance_.calls()->tell_fault({StatusCode::PLUGIN_ERROR, text});
    answer = {StatusCode::PLUGIN_ERROR,
              "the filter " + instance_.name() + " failed, so nothing was written: " + text};
  }
  // These two come first, so that the plugin's own details cannot take their space in a kvh_error.
  Status named = Status(answer.code(), answer.message())
                     .with_reason(KVH_REASON_FILTERED)
                     .with(KVH_DETAIL_FILTER, instance_.name());
  for (const StatusDetail& own : answer.details()) {
    if (!named.detail(own.name)) named = named.with(own.name, own.value);
  }
  return named;
}

support::FilterSummary FilterAdapter::summary() const {
  std::vector<FilterLimit> limits;
  if (KVH_HAS(table_, kvh_filter, list_limits) &&
      instance_.calls()->delay() == CallOwner::Delay::kNone) {
    static constexpr support::CallSite kListLimits{"list_limits", false};
    const support::WatchedCall watched(kListLimits, instance_.self());
    table_->list_limits(instance_.self(), FilterLimit::sink_into(limits));
  }
  support::FilterSummary summary{instance_.name(), faults_.load(), refusals_.load(), {}};
  for (const FilterLimit& one : limits) {
    summary.limits.push_back({support::printable(one.scope), support::printable(one.name),
                              support::printable(one.unit), one.used, one.limit});
  }
  return summary;
}

}  // namespace kvhost::host
