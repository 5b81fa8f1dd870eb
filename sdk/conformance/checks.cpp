#include "checks.hpp"

#include "kind_checks.hpp"
#include "kvhost/abi/authenticator.h"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "table_checks.hpp"

namespace kvhost::conformance {

const std::vector<Check>& all_checks() {
  using std::chrono::seconds;
  static const std::vector<Check> all = {
      {"load",
       "the library loads with every symbol resolved, and loading starts nothing",
       {},
       seconds(60),
       &check_load},
      {"entry",
       "the entry function only returns its descriptor and has no side effects",
       {},
       seconds(60),
       &check_entry},
      {"table",
       "the plugin's descriptor matches its manifest and has valid sizes and all required "
       "functions",
       {},
       seconds(60),
       &check_table},
      {"options",
       "every option has a type, a description and a valid default",
       {},
       seconds(60),
       &check_options},
      {"services",
       "the component can be created without optional host services, or reports why it cannot",
       {},
       seconds(60),
       &check_unknown_services},
      {"sizes",
       "larger structs from a newer host are accepted and their unknown fields ignored",
       {},
       seconds(60),
       &check_sizes},
      {"create",
       "creating and destroying the component 1000 times leaks nothing",
       {},
       seconds(120),
       &check_create_destroy},
      {"start",
       "starting and stopping the component repeatedly leaks nothing",
       {},
       seconds(180),
       &check_start_stop},
      {"legal-jobs", "the engine accepts every job planned for 300 random trees",
       KVH_KIND_COMPACTION, seconds(120), &check_legal_jobs},
      {"same-plan", "the same tree always gets the same plan", KVH_KIND_COMPACTION, seconds(120),
       &check_same_plan},
      {"converges", "compaction stops once the tree receives no more writes", KVH_KIND_COMPACTION,
       seconds(180), &check_convergence},
      {"bounded-runs", "1000 flushes never leave more than 100 sorted runs", KVH_KIND_COMPACTION,
       seconds(180), &check_bounded_runs},
      {"manual", "a manual compaction merges runs and then ends", KVH_KIND_COMPACTION, seconds(120),
       &check_manual_compaction},
      {"newer-tree", "the policy accepts larger structs and unknown events from a newer host",
       KVH_KIND_COMPACTION, seconds(120), &check_newer_tree},
      {"large-tree", "a plan for a tree of 20000 files is ready before the deadline",
       KVH_KIND_COMPACTION, seconds(120), &check_large_tree},
      {"listening",
       "listens on the address it reports, reports a port in use, and releases its port on stop",
       KVH_KIND_TRANSPORT, seconds(120), &check_listening},
      {"samples", "sends the expected reply to each of the author's sample requests",
       KVH_KIND_TRANSPORT, seconds(180), &check_samples},
      {"malformed", "survives malformed input without leaking sessions", KVH_KIND_TRANSPORT,
       seconds(180), &check_malformed_input},
      {"segments", "replies do not depend on how the input is split into packets or pipelined",
       KVH_KIND_TRANSPORT, seconds(180), &check_segmented_input},
      {"drain", "drains in time with clients connected", KVH_KIND_TRANSPORT, seconds(120),
       &check_drain},
      {"stop", "stops under load while store calls are in flight", KVH_KIND_TRANSPORT, seconds(180),
       &check_stop_under_load},
      {"commands", "every command has help, and returns a JSON object or an error with a message",
       KVH_KIND_SERVICE, seconds(120), &check_service_commands},
      {"service-stop",
       "survives writes, store errors and leadership changes, drains in time, and leaves nothing "
       "open",
       KVH_KIND_SERVICE, seconds(120), &check_service_stop},
      {"wrong-credentials", "refuses random, empty and malformed secrets, and reveals none of them",
       KVH_KIND_AUTHENTICATOR, seconds(180), &check_wrong_credentials},
      {"logins-end", "every login has ended exactly once when stop returns", KVH_KIND_AUTHENTICATOR,
       seconds(120), &check_logins_end},
      {"exposition", "exports every metric with the correct value in a well-formed format",
       KVH_KIND_EXPORTER, seconds(120), &check_exposition},
      {"exporter-stop", "does not read the metrics registry after stop", KVH_KIND_EXPORTER,
       seconds(120), &check_exporter_stop},
      {"exactly-once", "every acknowledged batch is applied exactly once, in order",
       KVH_KIND_REPLICATION, seconds(180), &check_exactly_once},
      {"stop-completes",
       "stopping the strategy completes every pending proposal with its actual outcome",
       KVH_KIND_REPLICATION, seconds(180), &check_stop_completes},
      {"barriers", "read_barrier returns an index that covers every acknowledged write",
       KVH_KIND_REPLICATION, seconds(180), &check_barriers},
      {"failing-state", "a batch is not acknowledged when the state machine fails",
       KVH_KIND_REPLICATION, seconds(180), &check_failing_state_machine},
      {"restart", "after a restart, no acknowledged batch is missing or applied twice",
       KVH_KIND_REPLICATION, seconds(180), &check_restart},
      {"partition",
       "three nodes agree on all acknowledged batches after one is partitioned and reconnected",
       KVH_KIND_REPLICATION, seconds(400), &check_partition},
  };
  return all;
}

}  // namespace kvhost::conformance
