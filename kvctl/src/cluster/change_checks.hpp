// What `cluster change-strategy` requires of the members together. Each member checks its own file.
//
// Threads:   one for each participant.
// Lifetime:  values.
// Errors:    each names the member that is at fault.
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/cluster_view.hpp"

namespace kvhost::kvctl {

// 0 if the member is missing.
uint64_t whole_number_at(const boost::json::value& object, const char* name);
std::string id_list(const std::vector<std::string>& ids);

struct Participant {
  Member member;
  boost::json::value state;    // its last answer to "status", or null
  boost::json::value section;  // its answer to "prepare", or null

  std::string name() const;
  // These read `state`.
  uint64_t number(const char* field) const { return whole_number_at(state, field); }
  bool is(const char* field) const;
  std::vector<std::string> members() const;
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
