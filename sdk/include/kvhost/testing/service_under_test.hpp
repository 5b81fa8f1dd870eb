// Plays the host for a service. Give its FakeHost a FakeStore.
//
//   ServiceUnderTest service(std::move(*Component::create(*descriptor, host, options)));
//   KVHOST_CHECK(service.start().is_ok());
//   const auto answer = service.run("count", {{"prefix", "user/"}});
//
// Threads:   as Component; run() on any thread.
// Errors:    the service's own. UNKNOWN_ROUTE and INVALID_ARGUMENT for what it does not declare.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/testing/component.hpp"

namespace kvhost::testing {

class ServiceUnderTest {
 public:
  explicit ServiceUnderTest(Component component) : component_(std::move(component)) {}
  Component& component() { return component_; }

  Status start(bool is_leader = true) {
    KVHOST_TRY(component_.start());
    set_leader(is_leader);
    return {};
  }
  void set_leader(bool is_leader) {
    if (!KVH_HAS(table(), kvh_service, leadership_changed)) return;
    table()->leadership_changed(component_.self(), is_leader ? 1 : 0);
  }
  std::vector<kvh_service_command> commands() const {
    std::vector<kvh_service_command> all(table()->command_count);
    for (uint64_t i = 0; i < all.size(); ++i) {
      all[i] = detail::strided(table()->commands, table()->command_stride, i);
    }
    return all;
  }
  // Returns the JSON answer.
  Result<std::string> run(std::string_view name, const Values& arguments = {}) {
    for (const kvh_service_command& command : commands()) {
      if (detail::to_view(command.name) != name) continue;
      kvh_component declared{};
      declared.options = command.arguments;
      declared.option_count = command.argument_count;
      declared.option_stride = command.argument_stride;
      const FakeConfig config(declared, arguments);
      for (const std::string& unknown : config.undeclared()) {
        return Status(StatusCode::INVALID_ARGUMENT, "the argument " + unknown + " is not declared");
      }
      std::string answer;
      kvh_error error = detail::make_error();
      KVHOST_TRY(detail::read_status(table()->run(component_.self(), command.name, config.table(),
                                                  detail::string_sink(answer), &error),
                                     &error));
      return answer;
    }
    return Status(StatusCode::UNKNOWN_ROUTE,
                  "the command " + std::string(name) + " is not declared");
  }

 private:
  const kvh_service* table() const { return component_.table<kvh_service>(); }

  Component component_;
};

}  // namespace kvhost::testing
