#include "core_view.hpp"

#include <boost/json.hpp>
#include <string>

namespace kvhost::raft {
namespace {

// The core omits most empty fields.
template <typename Type>
Type field_of(const boost::json::value& object, std::string_view name) {
  const boost::json::value* const found = object.as_object().if_contains(name);
  return found == nullptr ? Type{} : boost::json::value_to<Type>(*found);
}

uint32_t vote_of(const boost::json::value& peer) {
  if (field_of<std::string>(peer, "role") != "learner") return KVH_VOTE_COUNTS;
  return field_of<bool>(peer, "stays_learner") ? KVH_VOTE_NEVER : KVH_VOTE_JOINING;
}

}  // namespace

StrategyView view_of_status(std::string_view text) {
  const boost::json::value status = boost::json::parse(text);
  StrategyView view{.cluster = field_of<std::string>(status, "cluster_id"),
                    .leader = field_of<std::string>(status, "leader"),
                    .instance = field_of<std::string>(status, "raft_id"),
                    .term = field_of<uint64_t>(status, "term"),
                    .last_index = field_of<uint64_t>(status, "last_index"),
                    .last_batch_index = field_of<uint64_t>(status, "last_batch_index"),
                    .commit_index = field_of<uint64_t>(status, "commit_index"),
                    .leader_commit_index = field_of<uint64_t>(status, "leader_commit_index"),
                    .lacks_quorum = field_of<bool>(status, "lacks_quorum"),
                    .obstacle = field_of<std::string>(status, "obstacle"),
                    .corruption = field_of<std::string>(status, "corruption"),
                    .last_term = field_of<uint64_t>(status, "last_term"),
                    .erased_through = field_of<uint64_t>(status, "erased_through")};
  const auto role = field_of<std::string>(status, "role");
  if (role == "starting") view.membership = KVH_MEMBERSHIP_WAITING;
  if (role == "refused") view.membership = KVH_MEMBERSHIP_REFUSED;
  for (const boost::json::value& peer : status.at("peers").as_array()) {
    if (field_of<bool>(peer, "self")) {
      view.address = field_of<std::string>(peer, "address");
      continue;
    }
    view.peers.push_back({.id = field_of<std::string>(peer, "id"),
                          .address = field_of<std::string>(peer, "address"),
                          .is_connected = field_of<bool>(peer, "connected"),
                          .vote = vote_of(peer),
                          .match_index = field_of<uint64_t>(peer, "match_index"),
                          .instance = field_of<std::string>(peer, "raft_id"),
                          .problem = field_of<std::string>(peer, "problem")});
  }
  return view;
}

}  // namespace kvhost::raft
