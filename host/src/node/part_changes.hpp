// The changes that one reload makes to a node's parts: new options, and parts that are added,
// replaced or removed. Either all of them take effect or none does.
//
// Threads:   the control thread.
// Lifetime:  borrows its dependencies. The destructor stops the new parts unless they are
// committed. Errors:    go to the diagnostics.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/running_parts.hpp"

namespace kvhost::host {

class PartChanges {
 public:
  PartChanges(RunningParts& running, PartFactory& factory, ComponentLog& log)
      : running_(running), factory_(factory), log_(log) {}

  // Plans what makes the running parts of `kind` equal to `wanted`.
  void plan_kind(std::string_view kind, std::vector<PlannedComponent> wanted);
  // The same for the filters, which keep the order of `wanted`.
  void plan_filters(std::vector<PlannedComponent> wanted);
  // Plans to replace `old`. Either may be absent.
  void plan_swap(Part* old, std::optional<PlannedComponent> next);
  // Plans to give `part` the reloadable options among `values`.
  void plan_options(Part& part, const OptionValues& values);
  // Returns `before` with the reloadable options of `after`, and records what has changed.
  OptionValues merge(const Schema& schema, const OptionValues& before, const OptionValues& after,
                     const std::string& section);
  // The options that `part` will have.
  const OptionValues& options_of(const Part& part) const;

  // Creates and starts the new parts and passes the new options. On failure it undoes all of that.
  // The error is INVALID_ARGUMENT if a component has rejected its options.
  Status prepare(Diagnostics& diagnostics);
  // Switches to the new parts. It cannot fail.
  void commit();

  std::vector<std::string> applied;        // "[node] log_level"
  std::vector<std::string> needs_restart;  // "[engine] memory"

 private:
  struct Reconfiguration {
    Part* part;
    OptionValues before;
    OptionValues after;
  };
  struct Swap {
    Part* old;
    std::optional<PlannedComponent> plan;
    std::unique_ptr<Part> next{};
    bool is_old_stopped = false;
  };

  void plan_pair(Part& part, PlannedComponent wanted);
  Status create_parts(Diagnostics& diagnostics);
  Status start_transports_and_others();
  Status start_exporters();
  void restart_exporter(Part& old);

  RunningParts& running_;
  PartFactory& factory_;
  ComponentLog& log_;
  std::vector<Reconfiguration> reconfigurations_;
  std::vector<std::pair<Part*, ComponentSettings>> new_settings_;
  std::vector<Swap> swaps_;
};

}  // namespace kvhost::host
