// Owns the node's current role, and makes every change of role.
//
// A follower or a leader becomes a candidate when a promotion begins, and a candidate becomes the
// leader when it has won. A forced promotion and the forming of a cluster skip the candidacy. A
// node returns to being a follower when its promotion fails or it promises another node's epoch.
//
// Threads:   one.
// Lifetime:  that of the Replica. Borrows its constructor's arguments. Any non-const method except
//            the accessors may destroy the role object, so a role never calls this class.
// Errors:    every promote() ends in one Answer. After fail(), the node must stop.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/candidate.hpp"
#include "protocol/follower.hpp"
#include "protocol/formation.hpp"
#include "protocol/leader.hpp"

namespace kvhost::leader_follower {

// In the order of the alternatives of Roles::role_.
enum class Role : uint8_t { kFollower, kCandidate, kLeader };

class Roles {
 public:
  Roles(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, Peers& peers,
        Applier& applier, const Voter& voter, Retention& retention, Leadership& leadership)
      : settings_(settings),
        storage_(storage),
        state_(storage.state()),
        log_(log),
        peers_(peers),
        applier_(applier),
        voter_(voter),
        retention_(retention),
        leadership_(leadership) {}

  Role role() const { return static_cast<Role>(role_.index()); }
  // Each returns null if the node has another role.
  Follower* as_follower() { return std::get_if<Follower>(&role_); }
  const Follower* as_follower() const { return std::get_if<Follower>(&role_); }
  Candidate* as_candidate() { return std::get_if<Candidate>(&role_); }
  Leader* as_leader() { return std::get_if<Leader>(&role_); }
  const Leader* as_leader() const { return std::get_if<Leader>(&role_); }
  Formation& formation() { return formation_; }
  // Returns 0 if no leader is known.
  NodeKey known_leader() const;
  bool is_serving() const { return as_leader() != nullptr && as_leader()->is_serving(); }
  bool is_promoting() const { return promotion_.has_value(); }
  bool has_failed() const { return has_failed_; }
  // Why this node does not serve writes; empty if it does.
  std::string obstacle(Nanos now) const;

  // ---- towards the leadership
  void maybe_form(Nanos now, Actions& out);
  Result<NodeKey> form(Nanos now, Actions& out);
  // Leads in the first epoch of a common base, which every member has promised by recording it.
  void lead_base(Nanos now, Actions& out);
  void promote(Origin origin, bool is_forced, Nanos now, Actions& out);
  // Starts a promotion because the leader has asked for it.
  void take_over(Nanos now, Actions& out);
  // Drives the promotion. If there is none and `may_resume` is set, the last leader starts one.
  void tick(bool may_resume, Nanos now, Actions& out);
  void act_on(const Candidate::Verdict& verdict, Nanos now, Actions& out);
  // Reports the result of the promotion, if there is one. A candidate becomes a follower.
  void end_promotion(const Status& status, Actions& out);

  // ---- away from it
  // Makes the node a follower that knows no leader.
  void become_follower(Actions& out);
  // Promises another node's epoch, unless the node has already promised as much.
  void adopt(Epoch epoch, Actions& out);
  void fail(Status why, Actions& out);

 private:
  bool is_rolled_back() const { return settings_.is_rolled_back && settings_.is_rolled_back(); }
  // An attempt to lead. It can take several epochs as a candidate, and it succeeds when the node
  // has committed its first entry as the leader.
  struct Promotion {
    std::optional<Origin> origin;  // the operator's command, if there is one
    Epoch resume_of;
    Nanos deadline = 0;
  };

  Follower make_follower() {
    return {settings_, storage_, log_, peers_, applier_, voter_, leadership_};
  }
  bool is_to_form() const {
    return storage_.is_fresh() && (settings_.is_first_leader || settings_.is_seed);
  }
  void begin_cluster(Nanos now, Actions& out);
  Status check_promotion(bool is_forced, Nanos now) const;
  void settle_forces(Nanos now, Actions& out);
  void seek_office(Promotion promotion, uint64_t above, Nanos now, Actions& out);
  // Calls `step` when the journal write `sequence` is durable, if the candidate still exists.
  void resume_candidate(uint64_t sequence, Candidate::Verdict (Candidate::*step)(Nanos, Actions&));
  void force_office(Origin origin, Nanos now, Actions& out);
  // Makes the node the leader in the epoch that it has promised.
  Leader& lead(Nanos now, Actions& out);

  const ReplicaSettings& settings_;
  Storage& storage_;
  HardState& state_;
  ReplicaLog& log_;
  Peers& peers_;
  Applier& applier_;
  const Voter& voter_;
  Retention& retention_;
  Leadership& leadership_;

  std::variant<Follower, Candidate, Leader> role_{make_follower()};
  std::optional<Promotion> promotion_;
  // Forced promotions that wait to learn whether the leader lives, and when they were requested.
  std::vector<std::pair<Origin, Nanos>> doubted_forces_;
  Formation formation_{settings_};
  bool has_failed_ = false;
};

}  // namespace kvhost::leader_follower
