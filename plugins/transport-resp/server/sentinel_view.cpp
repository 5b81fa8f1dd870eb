#include "server/sentinel_view.hpp"

#include <algorithm>

#include "kvhost/advertised_address.hpp"
#include "kvhost/transport_address.hpp"
#include "server/section_json.hpp"

namespace kvhost::resp {

const SentinelMember* SentinelCluster::master() const {
  const auto found = std::ranges::find(members, leader, &SentinelMember::id);
  return leader.empty() || found == members.end() || !found->is_up ? nullptr : &*found;
}

std::shared_ptr<const SentinelCluster> SentinelView::cluster(uint64_t now_ns) {
  // A client asks right after its master has died, and node-redis then waits for that one forever.
  constexpr uint64_t kMostAgeNs = 2'000'000;
  constexpr uint64_t kElectionNs = 3'000'000'000;
  std::unique_lock lock(mutex_);
  if (now_ns < stale_at_ns_) return latest_;
  lock.unlock();
  auto fresh = std::make_shared<SentinelCluster>(read());
  const auto leader = std::ranges::find(fresh->members, fresh->leader, &SentinelMember::id);
  lock.lock();
  if (!fresh->leader.empty() && leader != fresh->members.end()) {
    fresh->last_leader = *leader;
    leader_seen_ns_ = now_ns;
  } else if (latest_ != nullptr && latest_->last_leader && !latest_->last_leader->is_self &&
             now_ns < leader_seen_ns_ + kElectionNs) {
    fresh->last_leader = latest_->last_leader;
  }
  stale_at_ns_ = now_ns + kMostAgeNs;
  return latest_ = std::move(fresh);
}

SentinelCluster SentinelView::read() const {
  const auto section = [&](std::string_view name) {
    return parse_section(store_.session_info(KVH_NO_CLIENT, name).value_or(std::string()));
  };
  const boost::json::value status = section("status");
  SentinelCluster cluster{name_, 0, {}, {}};
  if (name_.empty()) cluster.name = text_at(section("config"), "/replication/options/cluster_id");
  if (cluster.name.empty()) cluster.name = "kvhost";

  SentinelMember self{std::string(text_at(status, "/node/id")), {}, /*is_self=*/true};
  const std::string_view peer_address = text_at(status, "/replication/view/address");
  const std::string own = is_reachable_address(peer_address)
                              ? replace_wildcard(own_address_, peer_address)
                              : own_address_;
  self.address = Address::parse(own).value_or(Address());
  if (!is_reachable_address(own)) self.address.host.clear();
  self.is_voter = text_at(status, "/replication/role") != "learner";
  cluster.members.push_back(self);

  const boost::json::value* const view = value_at(status, "/replication/view");
  if (view == nullptr) {
    cluster.leader = self.id;
    return cluster;
  }
  // A removed member is alone too.
  if (text_at(*view, "/membership") == "member" && !is_at(*view, "/lacks_quorum", true)) {
    cluster.leader = is_at(*view, "/is_alone", true) ? self.id : text_at(*view, "/leader");
  }
  if (const auto* const term = value_at(*view, "/term"); term != nullptr && term->is_int64()) {
    cluster.term = static_cast<uint64_t>(term->get_int64());
  }
  const boost::json::value* const peers = value_at(*view, "/peers");
  const boost::json::value* const endpoints = value_at(status, "/replication/member_endpoints");
  if (peers == nullptr || !peers->is_array()) return cluster;
  for (const boost::json::value& peer : peers->get_array()) {
    const std::string id(text_at(peer, "/id"));
    const bool is_up = !is_at(peer, "/connected", false);
    std::string_view listener;
    if (const auto* const all =
            endpoints == nullptr ? nullptr : endpoints->as_object().if_contains(id)) {
      listener = text_at(*all, "/" + alternate_name("resp", uses_tls_));
      if (listener.empty()) listener = text_at(*all, "/resp");
    }
    const std::string address = replace_wildcard(std::string(listener), text_at(peer, "/address"));
    if (is_reachable_address(address)) {
      cluster.members.push_back({id, *Address::parse(address), /*is_self=*/false, is_up,
                                 text_at(peer, "/vote") == "counts"});
    } else if (id == cluster.leader && is_up) {
      cluster.leader = self.id;  // The leader has no Redis port, and this node forwards to it.
    }
  }
  return cluster;
}

}  // namespace kvhost::resp
