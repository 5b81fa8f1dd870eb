#include "cluster/cluster_view.hpp"

#include <algorithm>
#include <future>
#include <set>
#include <utility>

#include "cluster/one_cluster.hpp"
#include "diagnosis/findings.hpp"
#include "json_path.hpp"
#include "kvhost/address.hpp"
#include "kvhost/transport_address.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

using Clock = std::chrono::steady_clock;

Member look_at(Result<client::ClientOptions> options, Member member, Clock::time_point deadline,
               bool is_patient) {
  if (!member.failure.is_ok()) return member;
  if (options) {
    options->endpoints = {member.endpoint};
    options->connect_timeout =
        std::min(client::ClientOptions().connect_timeout, time_until(deadline));
    // A frozen member that the user has not listed must not delay a command such as promote for
    // the whole timeout.
    options->total_connect_timeout = time_until(deadline) / (member.expected_node.empty() ? 1 : 10);
    if (!is_patient) options->total_connect_timeout = options->connect_timeout;
  }
  auto connected = options ? client::Client::connect(std::move(*options)) : options.error();
  if (!connected) {
    member.failure = connected.error();
    return member;
  }
  member.client = std::make_unique<client::Client>(std::move(*connected));
  auto status = ask_section(*member.client, "status", time_until(deadline));
  const std::string id = status ? from_json<NodeStatus>(*status).node.id : "";
  if (!status) {
    member.failure = status.error();
  } else if (!status->is_object()) {
    member.failure = Status(StatusCode::PROTOCOL_ERROR, "the node's status is not a JSON object");
  } else if (!member.expected_node.empty() && id != member.expected_node) {
    member.failure =
        Status(StatusCode::CONNECTION_FAILED, "another node, " + id + ", answers at this address");
  } else {
    member.set_status(std::move(*status));
  }
  return member;
}

// Works out where the tcp transport of one of `source`'s peers can be reached from here.
Member peer_to_ask(const Member& source, const support::ViewPeer& peer, bool uses_tls) {
  Member member;
  member.expected_node = peer.id;
  member.endpoint = "-";
  const auto listed = [&](const std::string& name) {
    return Address::parse(text_at(source.status.replication.member_endpoints.value_or(nullptr),
                                  {member.expected_node.c_str(), name.c_str()}));
  };
  auto address = listed(alternate_name("tcp", uses_tls));
  if (!address) address = listed("tcp");
  if (!address) {
    member.failure = {StatusCode::CONNECTION_FAILED,
                      peer.connected == false
                          ? "its address is unknown, because it is not connected to the cluster"
                          : "its address is unknown; add its tcp transport to --endpoint"};
    return member;
  }
  const auto peer_host = Address::parse(peer.address);
  const auto source_host = Address::parse(source.endpoint);
  if (address->host.empty() || address->host == "0.0.0.0" || address->host == "::") {
    // Peers that reach each other through loopback share the machine of the source.
    const bool is_beside_source = !peer_host || peer_host->is_loopback();
    const auto& host =
        is_beside_source && source_host && !source_host->is_loopback() ? source_host : peer_host;
    if (host) address->host = host->host;
  }
  member.endpoint = address->to_string();
  return member;
}

// Drops the second entry for a node, such as that of an endpoint that has two names.
void drop_duplicates(std::vector<Member>& members) {
  std::set<std::string> reached;
  for (const Member& member : members) {
    if (member.reached()) reached.insert(member.node());
  }
  std::set<std::string> seen;
  std::erase_if(members, [&](const Member& member) {
    if (!member.reached()) return reached.contains(member.expected_node);
    const std::string instance = member.status.node.instance;
    return !seen.insert(instance.empty() ? member.endpoint : member.node() + " " + instance).second;
  });
}

// The endpoints of a sharded cluster may belong to several groups. The first that answers decides.
void drop_other_shards(std::vector<Member>& members) {
  const auto first = std::ranges::find_if(members, &Member::reached);
  if (first == members.end()) return;
  const std::string shard = first->status.shard.value_or("");
  const auto is_other = [&](const Member& member) {
    return member.reached() && member.status.shard.value_or("") != shard;
  };
  if (shard.empty() || std::ranges::none_of(members, is_other)) return;
  std::set<std::string> ids = {first->node()};
  for (const auto* const peer : first->peers()) ids.insert(peer->id);
  std::erase_if(members,
                [&](const Member& one) { return is_other(one) || !ids.contains(one.node()); });
}

}  // namespace

void Member::set_status(json::value section) {
  status = from_json<NodeStatus>(section);
  status.replication.view = support::view_of(status);
  status_json = std::move(section);
}

std::string Member::node() const { return reached() ? status.node.id : expected_node; }
std::string Member::strategy() const { return status.replication.strategy; }
std::string Member::role() const { return status.replication.role.value_or(""); }
std::string Member::members_with_other_access() const {
  return status.replication.members_with_other_access.value_or("");
}
uint64_t Member::applied_index() const { return status.replication.applied_index.value_or(0); }
uint64_t Member::now_ms() const { return status.engine ? status.engine->now_ms : 0; }

std::string Member::leader() const { return support::leader_of(status); }

const support::ClusterView& Member::view() const {
  static const support::ClusterView kUnreached;
  return status.replication.view ? *status.replication.view : kUnreached;
}

std::vector<const support::ViewPeer*> Member::peers() const {
  std::vector<const support::ViewPeer*> all;
  for (const support::ViewPeer& peer : view().peers) all.push_back(&peer);
  return all;
}

std::chrono::milliseconds time_until(Clock::time_point deadline) {
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now()),
                  std::chrono::milliseconds(1));
}

namespace {

std::vector<Member> look_at_all(Invocation& call, Clock::time_point deadline, bool is_patient) {
  const Result<client::ClientOptions> options = call.client_options();
  std::vector<Member> members;
  std::vector<std::future<Member>> answers;
  std::vector<std::size_t> named_by;  // for a given endpoint, its own index
  const auto ask = [&](Member member, std::size_t source) {
    named_by.push_back(source);
    Member& waiting = members.emplace_back();
    waiting.endpoint = member.endpoint;
    waiting.expected_node = member.expected_node;
    answers.push_back(
        std::async(std::launch::async, &look_at, options, std::move(member), deadline, is_patient));
  };
  // A peer is asked as soon as any node has named it, so a node that hangs delays no other.
  const auto ask_peer = [&](Member peer, std::size_t source) {
    for (Member& known : members) {
      if (known.endpoint == peer.endpoint && known.endpoint != "-") {
        if (known.expected_node.empty()) known.expected_node = peer.expected_node;
        if (!known.reached() || known.node() == peer.expected_node) return;
      }
      if (known.node() == peer.expected_node && (known.endpoint != "-" || peer.endpoint == "-"))
        return;
    }
    ask(std::move(peer), source);
  };
  for (const std::string& endpoint : call.endpoints)
    ask({endpoint, {}, nullptr, {}, {}, {}}, members.size());
  for (std::size_t done = 0, i = 0; done < answers.size(); i = (i + 1) % answers.size()) {
    if (!answers[i].valid() ||
        answers[i].wait_for(std::chrono::milliseconds(1)) != std::future_status::ready)
      continue;
    ++done;
    const std::string expected_node = members[i].expected_node;
    members[i] = answers[i].get();
    members[i].expected_node = expected_node;
    if (are_in_different_clusters(members[i], members[named_by[i]])) {
      members[i].failure = {StatusCode::CONNECTION_FAILED,
                            "a node of another cluster answers at this address"};
      members[i].set_status(nullptr);
    }
    std::vector<Member> peers;
    for (const auto* const peer : members[i].peers())
      peers.push_back(peer_to_ask(members[i], *peer, options && options->tls != nullptr));
    for (Member& peer : peers) ask_peer(std::move(peer), i);
  }
  drop_duplicates(members);
  drop_other_shards(members);
  return members;
}

}  // namespace

std::vector<Member> look_at_cluster(Invocation& call, std::chrono::milliseconds timeout) {
  return look_at_all(call, Clock::now() + timeout, /*is_patient=*/true);
}

std::vector<Member> look_at_responsive(Invocation& call, std::chrono::milliseconds timeout) {
  if (call.endpoints.size() <= 1) return look_at_cluster(call, timeout);
  const Clock::time_point began = Clock::now();
  std::vector<Member> members = look_at_all(call, began + timeout, /*is_patient=*/false);
  const Clock::duration took = Clock::now() - began;
  const bool was_impatient = took >= client::ClientOptions().connect_timeout && took < timeout;
  const auto leads = [](const Member& one) { return one.reached() && one.role() == "leader"; };
  if (!was_impatient || std::ranges::any_of(members, leads)) return members;
  return look_at_all(call, began + timeout, /*is_patient=*/true);
}

Member* best_member(std::vector<Member>& members, const std::string& node) {
  Member* leader = nullptr;
  Member* any = nullptr;
  for (Member& member : members) {
    if (!member.reached()) continue;
    if (!node.empty() && member.node() == node) return &member;
    if (member.role() == "leader") leader = &member;
    if (any == nullptr) any = &member;
  }
  return leader != nullptr ? leader : any;
}

bool rejects_us(const Member& member) {
  return member.failure.code() == StatusCode::UNAUTHENTICATED ||
         member.failure.code() == StatusCode::FORBIDDEN || is_tls_failure(member.failure);
}

Status nobody_answers(const std::vector<Member>& members) {
  if (members.empty()) return {StatusCode::CONNECTION_FAILED, "no endpoint was given"};
  const auto rejecting = std::ranges::find_if(members, rejects_us);
  return (rejecting == members.end() ? members.front() : *rejecting).failure;
}

Status nobody_replicates() {
  return {StatusCode::NOT_SUPPORTED,
          "none of the reachable nodes uses replication; see [replication] in their configuration "
          "files"};
}

}  // namespace kvhost::kvctl
