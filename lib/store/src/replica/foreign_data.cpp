#include "replica/foreign_data.hpp"

#include <vector>

#include "kvhost/engine/cluster_number.hpp"
#include "request/request_checks.hpp"

namespace kvhost::host {
namespace {

Result<bool> holds_client_data(engine::Engine& engine) {
  std::vector<uint32_t> spaces = {kUsersSpace};
  for (uint32_t space = 0; space < kClientSpaces; ++space) spaces.push_back(space);
  for (const uint32_t space : spaces) {
    KVHOST_TRY_ASSIGN(const auto keys, engine.iterator({}, {space, {}, {}}));
    keys->seek_to_first();
    if (keys->valid()) return true;
    KVHOST_TRY(keys->status());
  }
  return false;
}

}  // namespace

Status ForeignDataGuard::admit_offer(const engine::ReplicationPosition& offered) {
  if (engine_->applied_position().strategy != offered.strategy) {
    return refuse_unless_empty(offered.incarnation);
  }
  // A strategy repeats its offer, and the files need not be transferred to refuse it again.
  const Status last = refusal();
  const std::lock_guard lock(mutex_);
  return refused_cluster_ == offered.incarnation ? last : Status();
}

Status ForeignDataGuard::admit_state(const engine::ReplicationPosition& offered,
                                     const engine::DatabaseIdentity& received) {
  if (engine_->applied_position().incarnation == offered.incarnation) {
    if (engine::is_random_cluster_number(offered.incarnation)) return {};
    // Only the ids distinguish such clusters, unless a release without ids has dropped one.
    const engine::DatabaseIdentity own = engine_->identity();
    if (received.id == own.id || received.predates_ids || own.predates_ids) return {};
  }
  // A forced promotion renumbers a cluster, and a member's position shows the old number until it
  // applies an entry. The databases' identities still agree, if the sender's release has one.
  if (received.id == 0 || received.incarnation() == engine_->identity().incarnation()) return {};
  return refuse_unless_empty(offered.incarnation);
}

Status ForeignDataGuard::refuse_unless_empty(uint64_t cluster) {
  KVHOST_TRY_ASSIGN(const bool has_data, holds_client_data(*engine_));
  if (!has_data) return {};
  const uint64_t index = engine_->applied_position().index;
  const std::lock_guard lock(mutex_);
  refused_cluster_ = cluster;
  refused_at_index_ = index;
  refusal_ = {StatusCode::CONFLICT,
              "refusing a checkpoint, because " + data_dir_ +
                  " holds data from outside the sender's cluster. To keep this data, stop all "
                  "nodes, run `kvctl cluster recover` on it, and move the other data directories "
                  "aside. To join without it, move this directory aside"};
  return refusal_;
}

Status ForeignDataGuard::refusal() const {
  const std::lock_guard lock(mutex_);
  const bool is_over = refusal_.is_ok() || engine_->applied_position().index != refused_at_index_;
  return is_over ? Status() : refusal_;
}

}  // namespace kvhost::host
