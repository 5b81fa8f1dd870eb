// What `cluster change-strategy` requires of the members together. Each member checks its own file.
//
// Threads:   one for each participant.
// Lifetime:  values.
// Errors:    each names the member that is at fault.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "cluster/cluster_view.hpp"
#include "diagnosis/change_steps.hpp"

namespace kvhost::kvctl {

std::string id_list(const std::vector<std::string>& ids);

struct Participant {
  Member member;
  support::ChangeStatus state{};       // its last answer
  support::PreparedSection section{};  // its answer to "prepare"

  bool has_answered() const { return !state.node.empty(); }
  bool is_prepared() const { return !section.shared.plugin.empty(); }
  std::string name() const;
};

// Drops dead endpoints that no member names, and the second entry of a member. In the middle of a
// change, a member can be found twice, because it counts as another cluster's.
void drop_surplus(std::vector<Participant>& all);
Status check_is_ready(Participant& one, std::chrono::milliseconds timeout);
// Requires that the participants are exactly the members that each of them knows.
Result<Participant*> leader_of_whole_cluster(std::vector<Participant>& all);
// Requires that the members will find and accept each other under the new strategy.
Status check_sections_agree(const std::vector<Participant>& all);

}  // namespace kvhost::kvctl
