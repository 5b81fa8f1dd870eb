// Plays the host for a filter. If the filter uses the store, give its FakeHost a FakeStore.
//
//   FilterUnderTest filter(std::move(*Component::create(*descriptor, host, options)));
//   KVHOST_CHECK(filter.component().start().is_ok());
//   KVHOST_CHECK(filter.check_put("key", "value", {.user = "alice"}).is_ok());
//
// Threads:   as Component; the checks and limits() on any thread.
// Errors:    the filter's own, without what a node adds to them.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/filter.hpp"
#include "kvhost/store.hpp"
#include "kvhost/testing/component.hpp"

namespace kvhost::testing {

// The client that sends a write, and when.
struct FakeWriter {
  std::string user{};
  std::vector<std::string> roles{};
  std::string transport = "test";
  uint32_t space = 0;
  uint64_t received_ns = 0;  // 0 = now
};

class FilterUnderTest {
 public:
  explicit FilterUnderTest(Component component) : component_(std::move(component)) {}
  Component& component() { return component_; }

  // Unlike a node, it also passes on a request that only deletes.
  Status check(const WriteRequest& request, const FakeWriter& writer = {}) {
    std::vector<kvh_bytes> roles;
    roles.reserve(writer.roles.size());
    for (const std::string& role : writer.roles) roles.push_back(detail::to_bytes(role));
    const kvh_filtered_write write{
        .size = sizeof(kvh_filtered_write),
        .space = writer.space,
        .user = detail::to_bytes(writer.user),
        .roles = roles.data(),
        .role_count = roles.size(),
        .transport = detail::to_bytes(writer.transport),
        .ops = request.ops().data(),
        .op_count = request.ops().size(),
        .op_stride = sizeof(kvh_op),
        .conditions = request.conditions().data(),
        .condition_count = request.conditions().size(),
        .condition_stride = sizeof(kvh_condition),
        .received_ns = writer.received_ns != 0 ? writer.received_ns : Component::deadline_ns({})};
    kvh_error error = detail::make_error();
    return detail::read_status(table()->check_write(component_.self(), &write, &error), &error);
  }
  Status check_put(std::string_view key, std::string_view value, const FakeWriter& writer = {}) {
    WriteRequest request;
    request.put(key, value);
    return check(request, writer);
  }
  std::vector<FilterLimit> limits() {
    std::vector<FilterLimit> all;
    if (KVH_HAS(table(), kvh_filter, list_limits)) {
      table()->list_limits(component_.self(), FilterLimit::sink_into(all));
    }
    return all;
  }

 private:
  const kvh_filter* table() const { return component_.table<kvh_filter>(); }

  Component component_;
};

}  // namespace kvhost::testing
