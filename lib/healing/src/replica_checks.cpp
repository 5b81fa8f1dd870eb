#include "kvhost/healing/replica_checks.hpp"

#include "diagnosis/disk_findings.hpp"
#include "replica/replica_monitor.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {

bool ReplicaChecks::can_compare(const ClusterHealth& cluster) const {
  return (ordering_.traits() & KVH_TRAIT_OWN_LOG) != 0 && !cluster.view.peers.empty() &&
         node_.feature_level() >= kHealingLevel && !cluster.own.may_be_lossy;
}

void ReplicaChecks::look(const ClusterHealth& cluster, bool is_due, bool is_view_current) {
  const HealthReport& own = cluster.own;
  evaluate(cluster, is_view_current);
  const uint64_t commit = cluster.view.leader_commit_index.value_or(0);
  if (caught_up_at_ == 0 && node_.applied().index >= commit) caught_up_at_ = commit;
  const bool is_new_run = own.pulse && own.pulse->runs.size() > 1 && caught_up_at_ != 0 &&
                          own.compared.index <= caught_up_at_;
  board_.update([&](HealthReport& report) {
    // A member that cannot compute digests must not keep the others busy.
    report.wants_comparison = !own.has_left_out && (is_new_run || !differences_.members().empty());
    report.wants_repetition = !own.has_left_out && differences_.wants_repetition();
  });
  if (is_due) due_after_ms_ = own.comparison_ms;
  if (due_after_ms_ != own.comparison_ms || !can_compare(cluster)) due_after_ms_.reset();
  const bool may_propose = own.leads && can_compare(cluster) && !node_.is_sealed();
  if (!may_propose || !starter_.may_begin(cluster, due_after_ms_.has_value(), node_.store_ms(),
                                          node_.steady_ms())) {
    return;
  }
  constexpr uint64_t kPatienceNs = 3'000'000'000;
  ordering_.propose(internal_call(monotonic_ns() + kPatienceNs), comparison_entry(),
                    [](const WriteOutcome& /*outcome*/) {});
}

void ReplicaChecks::evaluate(const ClusterHealth& cluster, bool is_view_current) {
  differences_.restore(board_.notes().differing);
  const std::vector<std::string> before = differences_.members();
  // The strategy of a withdrawn member no longer knows who is connected or votes.
  if (cluster.own.is_withdrawn) return;
  differences_.look(cluster, node_.role() != KVH_ROLE_LEARNER, is_view_current);
  board_.change_notes([&](HealingNotes& notes) { notes.differing = differences_.directories(); });
  const std::vector<std::string> differing = differences_.members();
  const std::string index = std::to_string(cluster.own.compared.index);
  if (differing != before && !differing.empty()) {
    log_.log(engine::LogLevel::kError, "at index " + index +
                                           ", the data of this member differs from that of " +
                                           support::list_of(differing) + "; see `kvctl doctor`");
  }
}

}  // namespace kvhost::host
