// The base class of a service, which is a component without a client port. abi/service.h has the
// full contract.
//
//   static constexpr auto kArguments = kvhost::options(kvhost::string("prefix").doc("…"));
//   static constexpr std::array kCommands = {kvhost::ServiceCommand("count", "…", kArguments)};
//
// Threads:   run() on any thread, concurrently. The other methods on the host's control thread.
// Lifetime:  create → start → (reconfigure, on_leadership, run)* → drain → stop → destruction.
// Errors:    an exception from run() fails that command and nothing else.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "kvhost/abi/service.h"
#include "kvhost/compaction.hpp"
#include "kvhost/config.hpp"
#include "kvhost/detail/options_probe.hpp"
#include "kvhost/options.hpp"
#include "kvhost/store.hpp"

namespace kvhost {

struct ServiceCommand {
  constexpr ServiceCommand(std::string_view command, std::string_view help_text)
      : name(command), help(help_text) {}
  // `list` must be static constexpr.
  template <std::size_t N>
  constexpr ServiceCommand(std::string_view command, std::string_view help_text,
                           const OptionList<N>& list)
      : name(command), help(help_text), arguments(list.items.data()), argument_count(N) {}

  std::string_view name;
  std::string_view help;
  const Option* arguments = nullptr;
  std::size_t argument_count = 0;
};

class Service {
 public:
  KVHOST_OPTIONS_PROBE(kOptions);
  KVHOST_OPTIONS_PROBE(kCommands);

  virtual ~Service() = default;
  // The store accepts calls from now on.
  virtual Status start() { return {}; }
  // Makes running commands return and finishes its work. Then it calls `drained`, once.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): overriders keep the function.
  virtual void drain(Deadline /*deadline*/, std::function<void()> drained) { drained(); }
  // Joins its threads, cancels its timers and closes its sessions.
  virtual void stop(Deadline /*deadline*/) {}
  virtual void on_leadership(bool /*is_leader*/) {}
  // Runs one of kCommands and returns a JSON object. It may block.
  virtual Result<std::string> run(std::string_view command, const Config& /*arguments*/) {
    return Status(StatusCode::PLUGIN_ERROR,
                  "the service declares " + std::string(command) + " but does not override run()");
  }
};

}  // namespace kvhost
