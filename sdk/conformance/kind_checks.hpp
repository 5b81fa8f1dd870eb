// Checks of one kind each.
//
// Threads:   as checks.hpp.
#pragma once

#include "checks.hpp"

namespace kvhost::conformance {

// Compaction policies, on random legal trees.
void check_legal_jobs(const Subject&, Report&);
void check_same_plan(const Subject&, Report&);
void check_convergence(const Subject&, Report&);
void check_bounded_runs(const Subject&, Report&);
void check_manual_compaction(const Subject&, Report&);
void check_newer_tree(const Subject&, Report&);
void check_large_tree(const Subject&, Report&);

// Transports, over their real port with a store in memory.
void check_listening(const Subject&, Report&);
void check_samples(const Subject&, Report&);
void check_malformed_input(const Subject&, Report&);
void check_segmented_input(const Subject&, Report&);
void check_drain(const Subject&, Report&);
void check_stop_under_load(const Subject&, Report&);

// Services.
void check_service_commands(const Subject&, Report&);
void check_service_stop(const Subject&, Report&);

// Filters.
void check_filter_verdicts(const Subject&, Report&);
void check_filter_threads(const Subject&, Report&);

// Authenticators.
void check_wrong_credentials(const Subject&, Report&);
void check_logins_end(const Subject&, Report&);

// Key providers.
void check_keys(const Subject&, Report&);
void check_same_keys(const Subject&, Report&);
void check_secret_keys(const Subject&, Report&);
void check_no_early_fetch(const Subject&, Report&);

// Exporters.
void check_exposition(const Subject&, Report&);
void check_exporter_stop(const Subject&, Report&);

// Replication strategies, as one node.
void check_exactly_once(const Subject&, Report&);
void check_stop_completes(const Subject&, Report&);
void check_barriers(const Subject&, Report&);
void check_failing_state_machine(const Subject&, Report&);
void check_restart(const Subject&, Report&);
// As three nodes, one of which is cut off.
void check_partition(const Subject&, Report&);

// The strategy contract of ABI 1.3, as one node.
void check_traits(const Subject&, Report&);
void check_reserved_options(const Subject&, Report&);
void check_view(const Subject&, Report&);
void check_strategy_commands(const Subject&, Report&);
void check_replay_log(const Subject&, Report&);
// As three nodes.
void check_members(const Subject&, Report&);
void check_common_base(const Subject&, Report&);
void check_form(const Subject&, Report&);
void check_healing(const Subject&, Report&);

}  // namespace kvhost::conformance
