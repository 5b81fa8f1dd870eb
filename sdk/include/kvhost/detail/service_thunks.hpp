// The C table of a service, filled for one C++ class.
//
// Threads:   as service.hpp.
// Lifetime:  the table lives as long as the library.
#pragma once

#include <list>
#include <vector>

#include "kvhost/detail/component_checks.hpp"
#include "kvhost/detail/thunks.hpp"
#include "kvhost/service.hpp"

namespace kvhost::detail {

template <typename T>
struct ServiceThunks {
  static const kvh_service* table() {
    static const ServiceThunks kThunks;
    return &kThunks.table_;
  }

 private:
  ServiceThunks() {
    if constexpr (requires { T::kCommands.size(); }) {
      static_assert(
          std::all_of(T::kCommands.begin(), T::kCommands.end(),
                      [](const ServiceCommand& command) { return is_short_name(command.name); }),
          "kvhost: a command's name must have 1 to 64 of a-z, 0-9 and -");
      for (const ServiceCommand& command : T::kCommands) add(command);
    } else if constexpr (SeesOptionsProbe<std::conditional_t<true, Service, T>>) {
      static_assert(
          requires { NotDeclared{T::kCommands}; },
          "kvhost: kCommands must be a public static constexpr std::array of ServiceCommand");
    }
    table_ = {sizeof(kvh_service),         0,    commands_.data(),   commands_.size(),
              sizeof(kvh_service_command), &run, &leadership_changed};
  }
  void add(const ServiceCommand& command) {
    const OptionTable& rows = arguments_.emplace_back(command.arguments, command.argument_count);
    commands_.push_back({sizeof(kvh_service_command), 0, to_bytes(command.name),
                         to_bytes(command.help), rows.rows(), rows.count(), sizeof(kvh_option)});
  }
  static Service& service_of(void* self) { return Instance<T>::of(self); }
  static int32_t run(void* self, kvh_bytes name, const kvh_config* arguments, kvh_bytes_sink sink,
                     kvh_error* error) noexcept {
    return guarded(error, "the command", [&] {
      const Result<std::string> answer = service_of(self).run(to_view(name), Config(arguments));
      if (answer) send(sink, *answer);
      return write_status(error, answer.status());
    });
  }
  static void leadership_changed(void* self, uint32_t is_leader) noexcept {
    logged<T>(self, "on_leadership", [&] { service_of(self).on_leadership(is_leader != 0); });
  }

  std::list<OptionTable> arguments_;
  std::vector<kvh_service_command> commands_;
  kvh_service table_{};
};

}  // namespace kvhost::detail
