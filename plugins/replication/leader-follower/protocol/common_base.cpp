#include "protocol/common_base.hpp"

#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

Status adopt_base(uint64_t incarnation, const std::string& leader,
                  const std::vector<std::string>& ids, const ReplicaSettings& settings,
                  Recovered& recovered) {
  HardState& state = recovered.state;
  if (state.incarnation != 0) {
    // A forced promotion may have changed the incarnation since the base was recorded.
    if (state.incarnation == incarnation || state.forced_at != 0 || recovered.applied != 0) {
      return {};
    }
    return {
        StatusCode::CONFLICT,
        "cannot change the strategy to leader-follower: the journal belongs to another cluster"};
  }
  Members members = settings.members;
  members.nodes.clear();
  for (const std::string& id : ids) {
    const Member* const listed = settings.members.find(node_key(id));
    if (listed == nullptr) {
      return {StatusCode::CONFIG_ERROR,
              "peers: \"" + id + "\" is a member of the cluster, but is not listed"};
    }
    members.insert(*listed);
  }
  KVHOST_TRY(members.check());
  KVHOST_ASSERT(members.contains(node_key(leader)) && members.contains(node_key(settings.node_id)),
                "a common base lacks its leader or this node");
  // The members' files may differ, so all begin with majorities, and the leader orders its quorums.
  members.chosen_write_quorum = members.chosen_read_quorum = 0;
  state.incarnation = incarnation;
  state.promised = {1, node_key(leader)};
  state.base = {{state.promised, 1}, std::move(members), 0};
  // Any peer may acknowledge writes before this node has met it, so none may arrive empty.
  for (const std::string& id : ids) {
    if (id != settings.node_id) state.known[node_key(id)] = 0;
  }
  recovered.leads_base = leader == settings.node_id;
  if (recovered.leads_base) state.reign = state.promised;
  return {};
}

}  // namespace kvhost::leader_follower
