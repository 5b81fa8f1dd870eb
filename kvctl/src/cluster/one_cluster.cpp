#include "cluster/one_cluster.hpp"

#include <string>

namespace kvhost::kvctl {

bool are_in_different_clusters(const Member& one, const Member& other) {
  if (one.strategy() == "none" || other.strategy() == "none") return false;
  const auto differ = [](const std::string& first, const std::string& second) {
    return !first.empty() && !second.empty() && first != second;
  };
  return differ(one.strategy(), other.strategy()) ||
         differ(one.view().cluster, other.view().cluster);
}

Status check_one_cluster(const std::vector<Member>& members) {
  for (const Member& one : members) {
    for (const Member& other : members) {
      if (!are_in_different_clusters(one, other)) continue;
      return {StatusCode::INVALID_ARGUMENT,
              one.endpoint + " and " + other.endpoint +
                  " belong to different clusters; list the members of only one with --endpoint, "
                  "or stop the node that does not belong there"};
    }
  }
  return {};
}

}  // namespace kvhost::kvctl
