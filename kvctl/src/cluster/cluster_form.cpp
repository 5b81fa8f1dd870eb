// cluster form: has the nodes that wait with bootstrap = "existing" found their cluster.
#include <algorithm>
#include <chrono>
#include <utility>

#include "cluster/cluster_view.hpp"
#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "json_path.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::chrono::seconds kDefaultFormWait{30};
constexpr std::chrono::milliseconds kFormPause{200};
// Nodes that were started a moment ago are not worth a message.
constexpr std::chrono::seconds kSilentFormWait{3};

Result<std::string> ask_to_form(Invocation& call) {
  auto members = look_at_cluster(call, call.timeout);
  KVHOST_TRY(check_one_cluster(members));
  Member* const member = best_member(members, {});
  if (member == nullptr) return nobody_answers(members);
  if (member->strategy() == "none") {
    return Status(
        StatusCode::NOT_SUPPORTED,
        member->node() + " is a standalone node: restart it with a [replication] section");
  }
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
  return std::ranges::all_of(look_at_cluster(call, call.timeout), [](const Member& member) {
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
  call.print("Formed the cluster" + (first.empty() ? "" : " from " + first) + ".",
             {{"formed", true}, {"bootstrap_node", first}});
  return {};
}

}  // namespace kvhost::kvctl
