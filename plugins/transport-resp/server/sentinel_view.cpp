#include "server/sentinel_view.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/advertised_address.hpp"
#include "kvhost/transport_address.hpp"
#include "server/section_json.hpp"
#include "wire/wall_clock.hpp"

namespace kvhost::resp {
namespace {

namespace json = boost::json;

// Out of "http://HOST:PORT" or "HOST:PORT".
std::string host_of(std::string_view url) {
  const std::size_t scheme = url.find("://");
  if (scheme != std::string_view::npos) url.remove_prefix(scheme + 3);
  url = url.substr(0, url.find('/'));
  const auto address = Address::parse(url);
  return address ? address->host : std::string(url);
}

// This node's first transport of that name, or the first one that matches `uses_tls`. May be null.
const json::value* own_transport(const json::value& status, std::string_view name, bool uses_tls) {
  const json::value* found = nullptr;
  for (const json::value& transport : items_at(status, "/transports")) {
    if (text_at(transport, "/name") != name) continue;
    if (is_at(transport, "/tls", uses_tls)) return &transport;
    if (found == nullptr) found = &transport;
  }
  return found;
}

// The strategy's view may have only the address of its listener.
std::string_view address_for_peers(const json::value& status, const json::value& config) {
  const std::string_view given = text_at(config, "/replication/options/address");
  if (!given.empty()) return given;
  for (const json::value& peer : items_at(config, "/replication/options/peers")) {
    if (text_at(peer, "/id") == text_at(status, "/node/id")) return text_at(peer, "/address");
  }
  return text_at(status, "/replication/view/address");
}

bool is_ready_for_reads(const json::value& status, std::string_view id) {
  return std::ranges::any_of(items_at(status, "/replication/members_ready_for_reads"),
                             [id](const json::value& one) { return text_at(one, "") == id; });
}

std::optional<Address> own_address(std::string listener, std::string_view for_peers) {
  if (is_reachable_address(for_peers)) listener = replace_wildcard(listener, for_peers);
  Result<Address> address = Address::parse(listener);
  if (!address) return std::nullopt;
  if (!is_reachable_address(listener)) address->host.clear();
  return *address;
}

std::optional<Address> peer_address(const json::value& status, const json::value& peer,
                                    const std::string& transport, bool uses_tls) {
  const json::value* const members = value_at(status, "/replication/member_endpoints");
  const json::value* const all =
      members == nullptr ? nullptr : members->as_object().if_contains(text_at(peer, "/id"));
  if (all == nullptr) return std::nullopt;
  std::string_view listener = text_at(*all, "/" + alternate_name(transport, uses_tls));
  if (listener.empty()) listener = text_at(*all, "/" + transport);
  const std::string address = replace_wildcard(std::string(listener), text_at(peer, "/address"));
  if (!is_reachable_address(address)) return std::nullopt;
  return *Address::parse(address);
}

void read_role(const json::value& status, SentinelCluster& cluster) {
  const std::string_view role = text_at(status, "/replication/role");
  cluster.own_id = text_at(status, "/node/id");
  cluster.leads = role == "leader";
  cluster.is_replica =
      !cluster.forwards && (role == "follower" || role == "candidate" || role == "learner");
  cluster.leader_hint_host = host_of(text_at(status, "/replication/leader"));
  const json::value* const view = value_at(status, "/replication/view");
  if (view == nullptr) {
    if (!cluster.is_replica) cluster.leader = cluster.own_id;
    return;
  }
  const std::string_view membership = text_at(*view, "/membership");
  cluster.is_expelled = membership == "removed" || membership == "refused";
  cluster.serves_reads = is_ready_for_reads(status, cluster.own_id);
  // A strategy that waits for its disk learns of no election, although its links stay open.
  cluster.is_isolated =
      membership != "member" || (is_at(status, "/disk/hangs", true) && !cluster.serves_reads);
  // A removed member is alone too.
  if (!cluster.is_isolated && !is_at(*view, "/lacks_quorum", true)) {
    cluster.leader = is_at(*view, "/is_alone", true) ? cluster.own_id : text_at(*view, "/leader");
  }
  if (const auto* const term = value_at(*view, "/term"); term != nullptr && term->is_int64()) {
    cluster.term = static_cast<uint64_t>(term->get_int64());
  }
}

void read_peers(const json::value& status, PortKind kind, bool uses_tls, SentinelCluster& cluster) {
  // A member before 0.6.0 does not report its option, and is taken to have this node's.
  const std::string unlike =
      ", " + std::string(text_at(status, "/replication/members_with_other_forwarding")) + ", ";
  uint64_t reached = cluster.voters;
  for (const json::value& peer : items_at(status, "/replication/view/peers")) {
    SentinelMember member{.id = std::string(text_at(peer, "/id")),
                          .address = {},
                          .is_up = !is_at(peer, "/connected", false),
                          .is_voter = text_at(peer, "/vote") == "counts"};
    member.serves_reads = is_ready_for_reads(status, member.id);
    member.forwards = cluster.forwards == (unlike.find(", " + member.id + ", ") == unlike.npos);
    cluster.voters += member.is_voter ? 1 : 0;
    reached += member.is_voter && member.is_up ? 1 : 0;
    const auto add = [&](std::vector<SentinelMember>& list, const std::string& transport) {
      const auto address = peer_address(status, peer, transport, uses_tls);
      if (address) list.emplace_back(member).address = *address;
      return address.has_value();
    };
    // A member with a Sentinel port has usually turned Sentinel off on its data port.
    if (!add(cluster.sentinels, "sentinel") && kind == PortKind::kData) {
      add(cluster.sentinels, "resp");
    }
    const bool has_data_port = add(cluster.members, "resp");
    if (!has_data_port && member.id == cluster.leader && member.is_up && cluster.forwards) {
      cluster.leader = cluster.own_id;  // This node stands in for the leader.
    }
  }
  cluster.is_isolated = cluster.is_isolated || 2 * reached <= cluster.voters;
}

}  // namespace

const SentinelMember* SentinelCluster::master() const {
  const auto found = std::ranges::find(members, leader, &SentinelMember::id);
  return leader.empty() || found == members.end() || !found->is_up ? nullptr : &*found;
}

std::vector<SentinelMember> SentinelCluster::replicas() const {
  std::vector<SentinelMember> found = members;
  std::erase_if(found, [this](const SentinelMember& member) {
    if (last_leader && member.id == last_leader->id) return true;
    if (!member.forwards) return member.is_self && !is_replica;
    return !lists_every_follower || (member.is_self && (leads || is_expelled));
  });
  for (SentinelMember& member : found) {
    // A member before 0.6.0 does not report its readiness, and serves reads only by forwarding.
    member.is_up = member.is_self ? follows_master()
                                  : member.is_up && (member.forwards || member.serves_reads);
  }
  return found;
}

SentinelView::Cluster SentinelView::cluster() const {
  // A client asks right after its master has died, and node-redis then waits for that one forever.
  constexpr uint64_t kMostAgeNs = 2'000'000;
  std::unique_lock lock(mutex_);
  if (latest_ != nullptr && steady_ns() < read_ns_ + kMostAgeNs) return latest_;
  lock.unlock();
  return refresh();
}

SentinelView::Cluster SentinelView::cluster_if_replica() const {
  std::unique_lock lock(mutex_);
  if (latest_ != nullptr && latest_->forwards) return nullptr;
  lock.unlock();
  const Cluster known = cluster();
  return known->is_replica ? known : nullptr;
}

SentinelView::Cluster SentinelView::refresh() const {
  constexpr uint64_t kElectionNs = 3'000'000'000;
  const uint64_t now_ns = steady_ns();
  auto fresh = std::make_shared<SentinelCluster>(read());
  const auto leader = std::ranges::find(fresh->members, fresh->leader, &SentinelMember::id);
  const std::lock_guard lock(mutex_);
  if (now_ns < read_ns_) return latest_;  // Another thread has read a later state.
  if (!fresh->leader.empty() && leader != fresh->members.end()) {
    fresh->last_leader = *leader;
    fresh->is_last_leader_recent = true;
    leader_seen_ns_ = now_ns;
  } else if (latest_ != nullptr && latest_->last_leader) {
    fresh->last_leader = latest_->last_leader;
    fresh->is_last_leader_recent =
        !fresh->last_leader->is_self && now_ns < leader_seen_ns_ + kElectionNs;
  }
  if (latest_ != nullptr) fresh->named_until_ns = latest_->named_until_ns;
  if (fresh->leads) {
    may_be_last_leader_ = true;
    fresh->named_until_ns = UINT64_MAX;
  } else if (!fresh->leader.empty() && std::exchange(may_be_last_leader_, false)) {
    // Other members may learn of the new leader a little later.
    fresh->named_until_ns = now_ns + kElectionNs;
  }
  read_ns_ = now_ns;
  return latest_ = std::move(fresh);
}

SentinelCluster SentinelView::read() const {
  const auto section = [&](std::string_view name) {
    return parse_section(store_.session_info(KVH_NO_CLIENT, name).value_or(std::string()));
  };
  const json::value status = section("status");
  const json::value config = section("config");
  SentinelCluster cluster;
  cluster.name = name_;
  std::string listener = own_address_;
  if (kind_ == PortKind::kSentinel) {
    const json::value* const found = own_transport(status, "resp", uses_tls_);
    const json::value data = found != nullptr ? *found : json::value();
    cluster.name = text_at(data, "/info/sentinel_name");
    listener = text_at(data, "/info/advertise");
    if (listener.empty()) listener = text_at(data, "/addresses/0");
  }
  if (cluster.name.empty()) cluster.name = text_at(config, "/replication/options/cluster_id");
  if (cluster.name.empty()) cluster.name = "kvhost";
  cluster.forwards = !is_at(config, "/replication/options/forward", false);
  cluster.has_sentinel_port = own_transport(status, "sentinel", uses_tls_) != nullptr;
  cluster.lists_every_follower = kind_ == PortKind::kData;
  read_role(status, cluster);

  const bool is_voter = text_at(status, "/replication/role") != "learner";
  cluster.voters = is_voter ? 1 : 0;
  if (const auto address = own_address(std::move(listener), address_for_peers(status, config))) {
    cluster.members.push_back({.id = cluster.own_id,
                               .address = *address,
                               .is_self = true,
                               .is_voter = is_voter,
                               .forwards = cluster.forwards});
  }
  read_peers(status, kind_, uses_tls_, cluster);
  return cluster;
}

}  // namespace kvhost::resp
