// Decides the next step of `cluster replace` from the members' statuses. The cluster holds all
// progress, so a repeated command continues where an interrupted one stopped.
//
// 1. No step lowers the write quorum. A majority of 2n+1 voters is also one of 2n voters, so an odd
//    cluster removes the old member first, and an even cluster adds the new member first.
// 2. A member is removed only while it is faulty, and while the others form a quorum without it.
// 3. Under the same id, the old member is removed first. The strategies reject the empty node until
//    then, and afterwards it is a new member that votes only when it has caught up.
//
// Threads:   one.
// Errors:    a refusal, which names the way out.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/cluster_view.hpp"

namespace kvhost::kvctl {

// The reason of the refusal to replace a member that works.
inline constexpr std::string_view kMemberIsHealthy = "member-healthy";

struct Replacement {
  std::string old_id;
  std::string new_id;
  std::string address;  // of the new member, for replication
  // Whether the command has seen the old member in the cluster, and whether it has left since.
  bool is_old_seen = false;
  bool is_old_gone = false;
  bool was_new_joining = false;  // the command has seen the new member without a vote
  // The commit index at the time when the new member was first seen as a voter.
  std::optional<uint64_t> goal_index;
};

struct ReplacementStep {
  enum class Action : uint8_t { kRemove, kAdd, kAwaitCopy, kLookAgain, kFinish };
  Action action;
  const Member* leader = nullptr;  // null only with kLookAgain
  Status obstacle = {};            // with kLookAgain: a refusal that may pass, such as an election
  std::string problem = {};        // with kAwaitCopy: why the new member is not connected
  bool is_receiving = false;       // with kAwaitCopy: the new member is connected
};

Result<ReplacementStep> plan_replacement(const std::vector<Member>& members, Replacement& state);

}  // namespace kvhost::kvctl
