// cluster status, promote, transfer-leader, add, remove.
#include "backup/commands.hpp"
#include "cluster/cluster_view.hpp"
#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "json_path.hpp"
#include "offline/commands.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

std::string or_dash(const std::string& text) { return text.empty() ? "-" : text; }
std::string or_dash(std::optional<uint64_t> number) {
  return number ? std::to_string(*number) : "-";
}

std::vector<std::string> row_of(const Member& member) {
  if (!member.reached()) {
    return {member.endpoint,         or_dash(member.node()), "-", "-", "-", "-", "-",
            member.failure.message()};
  }
  const support::ClusterView& own = member.view();
  // A strategy reports no role before it has joined, and "follower" would suggest a voter.
  const bool is_outside = own.membership == "waiting" && member.role() == "follower";
  const std::string role = is_outside ? "learner" : member.role();
  return {member.endpoint,           member.node(),
          or_dash(role),             own.term_text.value_or(or_dash(own.term)),
          or_dash(own.commit_index), std::to_string(member.applied_index()),
          or_dash(own.last_index),   or_dash(member.leader())};
}

// Peers as the leader sees them; empty when it does not tell.
std::vector<std::vector<std::string>> peer_rows(const Member& member) {
  std::vector<std::vector<std::string>> rows;
  for (const auto* const peer : member.peers()) {
    const char* const connected = !peer->connected ? "-" : *peer->connected ? "true" : "false";
    rows.push_back({or_dash(peer->id), or_dash(peer->address), connected,
                    peer->connected == false && peer->vote != "never" ? "-" : or_dash(peer->lag)});
  }
  return rows;
}

json::array all_as_json(const std::vector<Member>& members) {
  json::array list;
  for (const Member& member : members) {
    json::object one{{"endpoint", member.endpoint}, {"node", member.node()}};
    if (member.reached()) {
      one["status"] = member.status_json;
    } else {
      one["error"] = member.failure.message();
    }
    list.push_back(std::move(one));
  }
  return list;
}

// Members learn a new feature level one by one, so the highest one decides.
void show_oldest_release(Invocation& call, const std::vector<Member>& members) {
  const auto highest = std::ranges::max_element(members, {}, [](const Member& member) {
    return std::pair(member.status.node.oldest_release.has_value(),
                     member.status.replication.feature_level);
  });
  if (const auto& release = highest->status.node.oldest_release) {
    call.streams.out << "\ndowngrade: possible to " << *release << " or later"
                     << (highest->status.shard ? " for this shard" : "")
                     << (std::ranges::all_of(members, &Member::reached)
                             ? "\n"
                             : ", according to the members that answer\n");
  }
}

void show_status(Invocation& call, const std::vector<Member>& members) {
  std::vector<std::vector<std::string>> rows{
      {"ENDPOINT", "NODE", "ROLE", "TERM", "COMMIT", "APPLIED", "LAST", "LEADER"}};
  for (const Member& member : members) rows.push_back(row_of(member));
  call.print_table(rows);
  for (const Member& member : members) {
    auto peers = peer_rows(member);
    if (member.role() != "leader" || peers.empty()) continue;
    peers.insert(peers.begin(), {"PEER", "ADDRESS", "CONNECTED", "LAG"});
    call.streams.out << "\npeers as seen by " << member.node() << "\n";
    call.print_table(peers);
  }
  show_oldest_release(call, members);
  for (const Member& member : members) {
    if (member.view().obstacle.empty()) continue;
    call.streams.out << "\nwarning: " << member.node()
                     << " refuses writes: " << member.view().obstacle << "\n";
  }
  for (const Member& member : members) {
    for (const support::RivalStatus& rival : member.status.replication.status.rivals) {
      call.streams.out << "\nwarning: " << member.node() << " and " << rival.id
                       << " belong to different clusters; run `kvctl doctor`\n";
    }
  }
  for (const Member& member : members) {
    const std::string others = member.members_with_other_access();
    if (others.empty()) continue;
    call.streams.out << "\nwarning: the users or roles of " << member.node()
                     << " differ from those of " << others << "\n";
    break;
  }
}

// Waits while the leader brings a new member up to date, which continues after the command's
// timeout. Returns whether the member has joined.
bool await_join(Invocation& call, const std::string& id) {
  // The new member also connects again when it has installed its copy.
  constexpr int kMostLooksWithoutLink = 60;
  for (int unlinked = 0; unlinked < kMostLooksWithoutLink;) {
    auto members = look_at_responsive(call, call.timeout);
    const Member* const leader = best_member(members, {});
    if (leader == nullptr || leader->role() != "leader") return false;
    const auto& peers = leader->view().peers;
    const auto peer = std::ranges::find(peers, id, &support::ViewPeer::id);
    if (peer == peers.end()) return false;
    if (peer->vote != "joining") return peer->is_voter();
    unlinked = peer->connected == true && !leader->view().lacks_quorum ? 0 : unlinked + 1;
    pause_until(std::chrono::steady_clock::now() + std::chrono::seconds(1));
  }
  return false;
}

// The node may be cut off from a leader that this program can reach.
Status check_no_other_leader(const std::vector<Member>& members, const std::string& node) {
  for (const Member& member : members) {
    if (!member.reached() || member.elects() || member.node() == node) continue;
    if (member.role() != "leader" || member.view().lacks_quorum) continue;
    return {StatusCode::CONFLICT, "cannot force the promotion, because " + member.node() +
                                      " is the leader and has a quorum: promote without --force, "
                                      "or stop that leader first"};
  }
  return {};
}

// Sends a command of the strategy's to where it can be carried out, and prints its answer.
Status order_cluster(Invocation& call, const std::string& name, json::object arguments,
                     const std::string& preferred_node) {
  const auto deadline = std::chrono::steady_clock::now() + call.timeout;
  auto members = look_at_responsive(call, call.timeout / 2);
  KVHOST_TRY(choose_working_cluster(members));
  Member* const member = best_member(members, preferred_node);
  if (member == nullptr) return nobody_answers(members);
  if (member->strategy() == "none") return nobody_replicates();
  if (name == "promote" && arguments.contains("force")) {
    KVHOST_TRY(check_no_other_leader(members, preferred_node));
  }
  client::CallOptions options;
  // A member may need long to catch up, but waiting does not bring a lost quorum back.
  const bool is_led = member->role() == "leader" && !member->view().lacks_quorum;
  const auto usual = is_led || name == "promote" ? std::chrono::seconds(60) : call.timeout;
  options.timeout = call.has("timeout") ? time_until(deadline) : usual;
  auto text = member->client->command("cluster-" + name, json::serialize(arguments), options);
  if (text.status().code() == StatusCode::OUTCOME_UNKNOWN && name == "add" && is_led &&
      !call.has("timeout") && await_join(call, call.arguments[0])) {
    text = std::string("{}");
  }
  if (!text) {
    // A change that waits for a quorum fails with a timeout, which does not name the cause.
    const std::string& obstacle = member->view().obstacle;
    if (text.error().code() != StatusCode::OUTCOME_UNKNOWN || obstacle.empty()) {
      return with_stranded_member(text.error(), members);
    }
    return with_stranded_member({StatusCode::OUTCOME_UNKNOWN,
                                 text.error().message() + ". The node was not ready: " + obstacle},
                                members);
  }
  boost::system::error_code failure;
  json::value answer = json::parse(*text, failure);
  if (failure || !answer.is_object()) answer = json::object();
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(answer) << '\n';
    return {};
  }
  call.streams.out << "OK\n";
  if (!answer.get_object().empty()) call.streams.out << flat_text(answer);
  return {};
}

Status run_cluster_status(Invocation& call) {
  const auto members = look_at_responsive(call, call.timeout);
  bool is_led = false;
  bool is_replicated = false;
  bool is_anyone_there = false;
  for (const Member& member : members) {
    is_anyone_there = is_anyone_there || member.reached();
    is_led = is_led || !member.leader().empty();
    is_replicated = is_replicated || (!member.strategy().empty() && member.strategy() != "none");
  }
  if (!is_anyone_there) return nobody_answers(members);
  if (const Status mixed = check_one_cluster(members); !mixed.is_ok())
    call.streams.err << "Warning: " << mixed.message() << '\n';
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(all_as_json(members)) << '\n';
  } else {
    show_status(call, members);
  }
  if (!is_replicated) return nobody_replicates();
  if (!is_led) {
    return with_stranded_member(
        {StatusCode::NO_QUORUM, "none of the reachable nodes knows of a leader"}, members);
  }
  // A leader that has lost its quorum may keep its role.
  Status quorum;
  for (const Member& member : members) {
    if (member.role() != "leader") continue;
    const std::string& obstacle = member.view().obstacle;
    if (!member.view().lacks_quorum) return {};
    quorum = {StatusCode::NO_QUORUM, member.node() + ": " + or_dash(obstacle)};
  }
  return with_stranded_member(quorum, members);
}

Status run_cluster_promote(Invocation& call) {
  json::object arguments{{"node", call.arguments[0]}};
  if (call.has("force")) arguments["force"] = true;
  // The node that shall lead gathers the others' consent itself.
  return order_cluster(call, "promote", std::move(arguments), call.arguments[0]);
}

Status run_cluster_transfer_leader(Invocation& call) {
  return order_cluster(call, "transfer-leader", {{"node", call.arguments[0]}}, {});
}

Status run_cluster_add(Invocation& call) {
  json::object arguments{{"node", call.arguments[0]}};
  if (const auto address = call.option("address")) arguments["address"] = *address;
  if (call.has("learner")) arguments["learner"] = true;
  return order_cluster(call, "add", std::move(arguments), {});
}

Status run_cluster_remove(Invocation& call) {
  return order_cluster(call, "remove", {{"node", call.arguments[0]}}, {});
}

}  // namespace

std::vector<CommandSpec> cluster_commands() {
  constexpr std::string_view kGroup = "cluster";
  return {
      {kGroup,
       "cluster status",
       "",
       "show the role and log position of each member",
       0,
       0,
       {},
       &run_cluster_status,
       "Finds all members from any one endpoint. Exits with code 7 if the cluster has no leader or "
       "no quorum."},
      {kGroup,
       "cluster check",
       "",
       "compare the data of all members at the same log index",
       0,
       0,
       {},
       &run_cluster_check,
       "Reads all data on every node. Exits with code 5 if replicas differ, or 7 if a node does "
       "not respond."},
      {kGroup,
       "cluster form",
       "",
       "form a new cluster from waiting nodes",
       0,
       0,
       {{"wait", "DURATION", "how long to wait for the nodes to answer and join (default: 30s)"}},
       &run_cluster_form,
       "For nodes with bootstrap = \"existing\". Any one of them can be the endpoint, and further "
       "endpoints must be its peers. All its peers must run, and at most one node may hold data, "
       "which the others copy. A cluster that has "
       "already formed does not change."},
      {kGroup,
       "cluster promote",
       "NODE",
       "make a node the leader",
       1,
       1,
       {{"force", "",
         "promote without a quorum when the other nodes are permanently lost; reports which writes "
         "may be lost"}},
       &run_cluster_promote,
       "For strategies without elections (leader-follower)."},
      {kGroup,
       "cluster transfer-leader",
       "NODE",
       "transfer leadership to another node",
       1,
       1,
       {},
       &run_cluster_transfer_leader},
      {kGroup,
       "cluster add",
       "NODE",
       "add a node to the cluster",
       1,
       1,
       {{"address", "HOST:PORT", "the address on which the new node listens for replication"},
        {"learner", "", "add the node as a non-voting member (raft only)"}},
       &run_cluster_add},
      {kGroup,
       "cluster remove",
       "NODE",
       "remove a node from the cluster",
       1,
       1,
       {},
       &run_cluster_remove},
      {kGroup,
       "cluster replace",
       "NODE",
       "replace a dead or corrupt member with an empty node",
       1,
       1,
       {{"address", "HOST:PORT",
         "the address on which the new node listens for replication (required)"},
        {"with", "ID", "the new node's id (default: NODE)"},
        {"shard", "SHARD", "the member's shard (default: that of the endpoint)"},
        {"wait", "DURATION",
         "how long to wait for the new node (default: while it is connected, and otherwise 1h)"}},
       &run_cluster_replace,
       "Removes NODE and adds the new node, in the order that keeps the write quorum, and waits "
       "until the new node has caught up. Refuses if NODE is healthy, or if the other members have "
       "no quorum. After an interruption or exit code 4, repeat the command to continue. It also "
       "succeeds if the same replacement has finished in the last 15 minutes."},
      {kGroup,
       "cluster change-strategy",
       "",
       "change to the replication strategy that the members' files name",
       0,
       0,
       {{"keep", "NODE",
         "for a strategy of one node, such as none: keep NODE and retire the others"},
        {"yes", "", "do not ask for confirmation on a terminal"},
        {"wait", "DURATION", "how long to wait for the members to restart (default: 1m)"}},
       &run_cluster_change_strategy,
       "Edit [replication] on every member first. All members must be ready. They restart "
       "themselves and keep their data, and clients pause briefly. After an interruption or exit "
       "code 4, repeat the command with the endpoints of all members. It also succeeds if the "
       "change has finished in the last 15 minutes."},
      {kGroup,
       "cluster recover",
       "DATA_DIR",
       "start a new cluster from one stopped node after the majority is lost",
       1,
       1,
       {kConfigForPlugin},
       &run_cluster_recover,
       "Applies the node's whole replication log, deletes the log, and makes the node the seed "
       "(first node) of a new cluster. Writes that this node did not receive are lost. Start the "
       "other nodes with empty data directories."},
      {kGroup, "cluster restore", "BACKUP DATA_DIR",
       "restore a backup as the seed (first node) of a new cluster", 2, 2, restore_options(),
       &run_cluster_restore,
       "Run this for one node only, and start the others with empty data directories."},
  };
}

}  // namespace kvhost::kvctl
