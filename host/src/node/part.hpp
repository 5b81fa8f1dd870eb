// A part is a component as it was planned, together with its instance. The factory creates and
// starts parts, both when the node starts and when it reloads.
//
// Threads:   the control thread, except where a member says otherwise.
// Lifetime:  the factory borrows its dependencies, which outlive every part.
// Errors:    their exit codes are those of the status table. A component that refuses to be created
//            is a CONFIG_ERROR.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "adapters/compaction_adapter.hpp"
#include "adapters/filter_adapter.hpp"
#include "entry/store_facade.hpp"
#include "logging/log.hpp"
#include "node/node_plan.hpp"
#include "plugin/component_instance.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

struct Part {
  PlannedComponent plan;
  std::unique_ptr<ComponentInstance> instance;
  std::shared_ptr<CompactionAdapter> policy;  // of a policy
  std::shared_ptr<FilterAdapter> filter;      // of a filter
  StoreTable* store = nullptr;                // of a transport, a service or a filter
  const kvh_net* net = nullptr;               // of a transport
  bool needs_tls = false;                     // the transport must listen through `net`
  std::optional<bool> known_as_leader;        // what a service was last told

  // The commands that a service is running, on any thread.
  std::mutex commands_mutex;
  std::condition_variable command_ended;
  int running_commands = 0;

  bool is(std::string_view kind) const { return plan.component.kind == kind; }
  bool listens_through_host() const { return net != nullptr && net::NetService::has_listened(net); }
  // Any thread, once a transport or an exporter has started.
  std::vector<std::string> addresses() const;
};

// Gives an error of `start` or `attach` the exit code of its likely cause.
Status start_failure(const Status& status);

class PartFactory {
 public:
  PartFactory(const NodeSettings& settings, HostServices& services, StoreFacade& store,
              const kvh_journal* journal, ComponentLog& log)
      : settings_(settings), services_(services), store_(store), journal_(journal), log_(log) {}

  // `transport_count` is the number of transports that share the I/O threads.
  Result<std::unique_ptr<Part>> create(PlannedComponent plan, std::size_t transport_count,
                                       Diagnostics& diagnostics);
  // Also attaches an exporter.
  Status start(Part& part);

 private:
  ServiceOffer offer_for(Part& part, std::size_t transport_count);
  Status check_transport(Part& transport);

  const NodeSettings& settings_;
  HostServices& services_;
  StoreFacade& store_;
  const kvh_journal* const journal_;
  ComponentLog& log_;
  std::set<std::string> doubted_files_;  // each is logged once
};

}  // namespace kvhost::host
