#include "leader_follower.hpp"

#include "node/stored_log.hpp"

namespace kvhost::leader_follower {

Result<std::unique_ptr<LeaderFollower>> LeaderFollower::create(Context& context,
                                                               const Config& config) {
  KVHOST_TRY_ASSIGN(auto options, LeaderFollowerOptions::from(config, context.node().node_id));
  if (options.tls.is_used()) {
    KVHOST_TRY_ASSIGN(const auto tls, tls_context(options.tls));
    // The node starts nevertheless, because it can serve local reads and a reload can fix it.
    const Status named = check_own_name(*tls, context.node().node_id);
    if (!named) context.log().error(named.message());
  }
  return std::make_unique<LeaderFollower>(context, std::move(options));
}

Status LeaderFollower::replay_log(const std::string& data_dir, const kvh_journal* journals,
                                  StateMachine machine) {
  KVHOST_TRY_ASSIGN(const auto journal, Journal::open(journals, kJournalName));
  return StoredLog(*journal, data_dir, machine.applied()).replay(machine);
}

uint64_t LeaderFollower::traits() const {
  const bool is_linearizable =
      node_ ? node_->reads_are_linearizable() : options_.members.reads_are_linearizable();
  return KVH_TRAIT_OWN_LOG | KVH_TRAIT_GROUPS | KVH_TRAIT_LEADER_READS | KVH_TRAIT_PEERS |
         KVH_TRAIT_COMMON_BASE | KVH_TRAIT_HEALS | (is_linearizable ? KVH_TRAIT_LINEARIZABLE : 0u);
}

Status LeaderFollower::attach(StateMachine machine) {
  node_ = std::make_unique<ClusterNode>(context_, options_, machine);
  return node_->start();
}

void LeaderFollower::stop(Deadline) {
  if (node_) node_->stop();
}

Status LeaderFollower::reconfigure(const Config& /*config*/) {
  return node_ ? node_->reload_tls() : Status();
}

void LeaderFollower::propose(const kvh_call& call, std::span<const std::string_view> batches,
                             ProposalDone done) {
  if (!node_) return done.finish(Status(StatusCode::STARTING, "replication has not started"));
  node_->propose(call, batches, done);
}

void LeaderFollower::read_barrier(const kvh_call& call, BarrierDone done) {
  if (!node_) return done.refuse(Status(StatusCode::STARTING, "replication has not started"));
  node_->read(call, done);
}

std::optional<std::string> LeaderFollower::leader_hint() const {
  return node_ ? node_->leader_hint() : std::nullopt;
}

std::string LeaderFollower::status() const { return node_ ? node_->status() : "{}"; }

std::optional<StrategyView> LeaderFollower::strategy_view() const {
  return node_ ? node_->strategy_view() : StrategyView{.membership = KVH_MEMBERSHIP_WAITING};
}

void LeaderFollower::run_command(const kvh_call& call, std::string_view name,
                                 std::string_view arguments, CommandDone done) {
  if (!node_) return done.refuse(Status(StatusCode::STARTING, "replication has not started"));
  node_->command(call, name, arguments, done);
}

}  // namespace kvhost::leader_follower
