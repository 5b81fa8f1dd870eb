// The nodes of a separately formed cluster with the same cluster_id that have recently greeted this
// one. The status lists them, so that `kvctl doctor` can show whether both clusters accept writes.
//
// Threads:   the node's loop.
// Lifetime:  it owns its entries, and forgets a node that has been silent for 5 s.
// Errors:    none. It ignores nodes beyond the first 64.
#pragma once

#include <boost/json.hpp>
#include <map>
#include <optional>
#include <string>

#include "protocol/replica_settings.hpp"

namespace kvhost::leader_follower {

class Rivals {
 public:
  void greeted(const PeerHello& hello, uint64_t own_incarnation, Nanos now) {
    rivals_.erase(hello.id);
    if (hello.incarnation == 0 || own_incarnation == 0 || hello.incarnation == own_incarnation)
      return;
    if (rivals_.size() < kMostRivals)
      rivals_[hello.id] = {hello.details ? hello.details->has_leader : std::nullopt, now};
  }

  // Also forgets those that have fallen silent.
  boost::json::array to_json(Nanos now) {
    std::erase_if(rivals_,
                  [now](const auto& one) { return now - one.second.greeted_at > kPatience; });
    boost::json::array all;
    for (const auto& [id, rival] : rivals_) {
      boost::json::object one{{"id", id}};
      if (rival.has_leader) one["has_leader"] = *rival.has_leader;
      all.push_back(std::move(one));
    }
    return all;
  }

 private:
  static constexpr std::size_t kMostRivals = 64;
  // A peer that is refused dials again within a second.
  static constexpr Nanos kPatience = 5000 * kMillisecond;

  struct Rival {
    std::optional<bool> has_leader;
    Nanos greeted_at = 0;
  };
  std::map<std::string, Rival> rivals_;
};

}  // namespace kvhost::leader_follower
