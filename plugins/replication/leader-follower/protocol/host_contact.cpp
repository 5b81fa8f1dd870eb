#include "protocol/host_contact.hpp"

#include <string>

namespace kvhost::leader_follower {

uint32_t role_number(const Replica& replica) {
  if (replica.role() == Role::kLeader) return KVH_ROLE_LEADER;
  if (replica.role() == Role::kCandidate) return KVH_ROLE_CANDIDATE;
  return replica.is_fresh() ? KVH_ROLE_LEARNER : KVH_ROLE_FOLLOWER;
}

StrategyView view_of(const Replica& replica, Nanos now) {
  StrategyView view{.leader = replica.leader() != 0 ? replica.name_of(replica.leader()) : "",
                    .instance = std::to_string(replica.state().incarnation),
                    .term = replica.epoch().counter,
                    .last_index = replica.log().last_index(),
                    .last_batch_index = replica.last_batch_index(),
                    .commit_index = replica.commit_index(),
                    .leader_commit_index = replica.leader_commit_index(),
                    .write_quorum = replica.members().chosen_write_quorum,
                    .lacks_quorum = replica.role() == Role::kLeader && replica.lacks_quorum(now),
                    .obstacle = replica.obstacle(now),
                    .corruption = replica.corruption().message()};
  // Two leaders can share a counter, and the one with the higher key is then the later one.
  const Epoch last = replica.log().last().epoch;
  view.last_term = last.counter << 24 | last.node >> 40;
  if (!replica.is_member()) view.membership = KVH_MEMBERSHIP_REMOVED;
  if (replica.is_fresh()) view.membership = KVH_MEMBERSHIP_WAITING;
  for (const Member& member : replica.targets()) {
    const auto at = replica.peers().find(member.key());
    const bool is_known = at != replica.peers().end();
    const bool is_joining = is_known && (at->second.is_learner || at->second.is_newcomer());
    view.peers.push_back({.id = member.id,
                          .address = member.address,
                          .is_connected = is_known && at->second.is_up,
                          .vote = is_joining ? KVH_VOTE_JOINING : KVH_VOTE_COUNTS,
                          .match_index = replica.match_index(member.key()),
                          .instance = view.instance});
  }
  return view;
}

Status admit_peer(Replica& replica, const PeerHello& hello,
                  const std::function<Status()>& take_report, Actions& out) {
  const uint64_t own = replica.state().incarnation;
  if (Status refusal = replica.admit(hello); !refusal) {
    // A member that replaces itself asks through its report, and gets the answer through ours.
    const bool is_rival = own != 0 && hello.incarnation != 0 && hello.incarnation != own;
    if (!is_rival && hello.key() != replica.self()) static_cast<void>(take_report());
    // Waiting cannot help a node that has other data.
    if (hello.data_version != 0 && hello.incarnation != own) {
      replica.cancel_join(hello.key(), refusal, out);
    }
    return refusal;
  }
  Status reported = take_report();
  if (!reported) replica.cancel_join(hello.key(), reported, out);
  return reported;
}

void heed_host(Replica& replica, uint64_t conditions, Actions& out) {
  constexpr const char* kFoundByHost = "found-by-host";
  if (replica.state().installing) return;
  if ((conditions & KVH_STATE_CORRUPT) == 0) {
    if (replica.corruption().reason() == kFoundByHost) replica.state_intact(out);
  } else if (replica.members().count() > 1 && !replica.is_corrupt()) {
    const Status found(StatusCode::CORRUPTION,
                       "a read has found a corrupt table, which the node's log names");
    replica.state_corrupt(found.with_reason(kFoundByHost), out);
  }
}

}  // namespace kvhost::leader_follower
