// cluster form: has the nodes that wait with bootstrap = "existing" found their cluster.
#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "cluster/change_checks.hpp"
#include "cluster/cluster_view.hpp"
#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "json_path.hpp"
#include "kvhost/address.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::chrono::seconds kDefaultFormWait{30};
constexpr std::chrono::milliseconds kFormPause{200};
// Nodes that were started a moment ago are not worth a message.
constexpr std::chrono::seconds kSilentFormWait{3};

// The ids of the node and of its option `peers`, whose name is customary. Empty if it is not known.
std::set<std::string> configured_ids(const Member& member, std::chrono::milliseconds timeout) {
  const auto config = ask_section(*member.client, "config", timeout).value_or(boost::json::value());
  const boost::json::value* const peers =
      support::member_of(config, {"replication", "options", "peers"});
  if (peers == nullptr) return {};
  std::set<std::string> ids = {member.node()};
  for (const auto& peer : array_at(*peers, {})) {
    const std::string id = text_at(peer, {"id"});
    ids.insert(id.empty() ? Address::parse(text_at(peer, {"address"})).value_or(Address()).host
                          : id);
  }
  return ids;
}

// A strategy checks only the nodes that it knows, but the operator means all the endpoints.
Status check_includes_endpoints(const Member& asked, const std::vector<Member>& members,
                                std::chrono::milliseconds timeout) {
  if (asked.view().membership != "waiting" || members.size() == 1) return {};
  const std::set<std::string> ids = configured_ids(asked, timeout);
  if (ids.empty()) return {};
  const std::string listed = id_list({ids.begin(), ids.end()});
  const Member* silent = nullptr;
  std::size_t given = 0;
  for (const Member& member : members) {
    given += member.reached() || member.expected_node.empty() ? 1 : 0;
    if (!member.reached()) {
      if (member.expected_node.empty()) silent = &member;
      continue;
    }
    if (ids.contains(member.node()) && member.strategy() != "none") continue;
    return {StatusCode::CONFLICT,
            "no cluster was formed: " + member.node() + " at " + member.endpoint +
                (member.strategy() == "none"
                     ? " is a standalone node, so its data would be left out. Restart it with a "
                       "[replication] section"
                     : " would be left out, because " + asked.node() +
                           " is configured with the nodes " + listed +
                           ". List all nodes in the option peers of each, and restart them")};
  }
  if (silent == nullptr || given <= ids.size()) return {};
  return {StatusCode::CONNECTION_FAILED,
          "no cluster was formed: " + silent->endpoint + " does not answer, and " + asked.node() +
              " is configured with fewer nodes (" + listed +
              ") than there are endpoints. Correct the option peers, or --endpoint"};
}

Result<std::string> ask_to_form(Invocation& call) {
  auto members = look_at_cluster(call, call.timeout);
  KVHOST_TRY(check_one_cluster(members));
  Member* const member = best_member(members, {});
  if (member == nullptr) return nobody_answers(members);
  if (const std::string advice = stranded_member_advice(members); !advice.empty()) {
    return Status(StatusCode::CONFLICT, "no cluster was formed. " + advice);
  }
  if (member->strategy() == "none") {
    return Status(
        StatusCode::NOT_SUPPORTED,
        member->node() + " is a standalone node: restart it with a [replication] section");
  }
  KVHOST_TRY(check_includes_endpoints(*member, members, call.timeout));
  client::CallOptions options;
  options.timeout = call.timeout;
  auto answer = member->client->command("cluster-form", "{}", options);
  if (answer.status().code() != StatusCode::UNKNOWN_ROUTE) return answer;
  return Status(StatusCode::NOT_SUPPORTED,
                "the strategy " + member->strategy() + " of " + member->node() +
                    " lacks this command: upgrade it, or start the nodes with bootstrap = \"new\"");
}

// The command is safe to repeat, because it never changes a cluster that exists.
bool may_form_later(const Status& failure) {
  const StatusCode code = failure.code();
  return code == StatusCode::CONNECTION_FAILED || code == StatusCode::STARTING ||
         code == StatusCode::OUTCOME_UNKNOWN || code == StatusCode::DEADLINE_EXCEEDED;
}

bool have_all_joined(Invocation& call) {
  return std::ranges::all_of(look_at_responsive(call, call.timeout), [](const Member& member) {
    return !member.reached() || (!member.leader().empty() && member.applied_index() != 0);
  });
}

}  // namespace

Status run_cluster_form(Invocation& call) {
  const auto now = [] { return std::chrono::steady_clock::now(); };
  KVHOST_TRY_ASSIGN(const auto wait, call.duration_option("wait"));
  const auto start = now();
  const auto deadline = start + wait.value_or(kDefaultFormWait);
  Result<std::string> text = ask_to_form(call);
  for (bool is_shown = false; !text; text = ask_to_form(call)) {
    if (!may_form_later(text.error()) || now() >= deadline) return text.error();
    if (now() - start > kSilentFormWait && !std::exchange(is_shown, true)) {
      call.streams.err << "retrying: " << text.error().message() << '\n';
    }
    pause_until(now() + kFormPause);
  }
  boost::system::error_code failure;
  const boost::json::value answer = boost::json::parse(*text, failure);
  if (text_at(answer, {"formed"}) == "false") {
    call.print(
        "The cluster has already formed. A node that still waits joins with `kvctl cluster add`, "
        "or with `kvctl cluster replace` if it has lost its data.",
        {{"formed", false}});
    return {};
  }
  while (!have_all_joined(call)) {
    if (now() >= deadline) {
      call.streams.err << "warning: some nodes are still joining; see `kvctl cluster status`\n";
      break;
    }
    pause_until(now() + kFormPause);
  }
  const std::string first = text_at(answer, {"bootstrap_node"});
  boost::json::object result{{"formed", true}, {"bootstrap_node", first}};
  std::string origin = first.empty() ? "" : " from " + first;
  // An older strategy does not say this.
  if (const std::string has_data = text_at(answer, {"has_data"}); !has_data.empty()) {
    result["has_data"] = has_data == "true";
    origin = has_data == "true" ? " from the data of " + first
                                : origin + ". It is empty, because none of its nodes had data";
  }
  call.print("Formed the cluster" + origin + ".", result);
  return {};
}

}  // namespace kvhost::kvctl
