// A filter plugin, as the store uses it.
//
// Threads:   any.
// Lifetime:  borrows the instance, which must outlive every call.
// Errors:    whatever the plugin answers becomes a refusal that names it. An answer that
//            abi/filter.h does not allow becomes PLUGIN_ERROR, and is logged.
#pragma once

#include <atomic>
#include <cstdint>

#include "diagnosis/filter_summary.hpp"
#include "plugin/component_instance.hpp"
#include "request/filter_chain.hpp"

namespace kvhost::host {

class FilterAdapter final : public ChainedFilter {
 public:
  explicit FilterAdapter(const ComponentInstance& instance)
      : instance_(instance), table_(instance.table<kvh_filter>()) {}

  Status check(const kvh_filtered_write& write) override;
  bool sees_deletes() const override {
    return (instance_.component().descriptor->flags & KVH_COMPONENT_SEES_DELETES) != 0;
  }
  support::FilterSummary summary() const;

 private:
  Status refusal(int32_t code, const kvh_error& error);

  const ComponentInstance& instance_;
  const kvh_filter* const table_;
  // Kept apart from the members that every write reads.
  alignas(64) std::atomic<uint64_t> refusals_{0};
  std::atomic<uint64_t> faults_{0};
};

}  // namespace kvhost::host
