// The command `form`. The founder closes all links when it forms the cluster, so a node that has
// forwarded the command learns of its success from the founder's next greeting.
#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "node/cluster_node.hpp"

namespace kvhost::leader_follower {
namespace {

// Links may be about to come up: each peer dials at least once a second.
constexpr Nanos kLinkPatience = 1500 * kMillisecond;

}  // namespace

void ClusterNode::form(Nanos deadline, CommandEnd end) {
  const Nanos time = now();
  const Nanos patience = std::min(kLinkPatience, (std::max(deadline, time) - time) / 2);
  forms_[expect_answer(std::move(end), deadline).request].fails_after = time + patience;
}

void ClusterNode::advance_forms() {
  std::erase_if(forms_, [this](const auto& one) { return !commands_.contains(one.first); });
  for (auto& [request, pending] : forms_) advance_form(request, pending);
}

void ClusterNode::advance_form(uint64_t request, PendingForm& pending) {
  const auto end = [this, request](const Status& status, const std::string& answer) {
    if (const auto command = commands_.extract(request)) command.mapped().end(status, answer);
  };
  if (pending.founder == 0) pending.has_data = replica_->would_form_with_data();
  const Result<NodeKey> founder = replica_->form(now(), actions_);
  if (!founder) {
    // Once the founder was asked, only its answer or the deadline can fail the command.
    if (pending.founder != 0 || now() < pending.fails_after) return;
    std::string text = "no cluster was formed: " + founder.error().message();
    for (const Member& member : options_.members.nodes) {
      const std::string problem = mesh_->problem_of(member.id);
      if (!problem.empty()) text += "; " + problem;
    }
    return end({founder.error().code(), text}, "");
  }
  if (*founder == 0) {
    boost::json::object answer{{"formed", pending.founder != 0}};
    if (pending.founder != 0) {
      answer["bootstrap_node"] = replica_->name_of(pending.founder);
      answer["has_data"] = pending.has_data;
    }
    return end({}, boost::json::serialize(answer));
  }
  if (std::exchange(pending.founder, *founder) != 0 || *founder == replica_->self()) return;
  forward_command(*founder, "form", "{}", commands_.at(request).deadline,
                  [end](const Status& status, const std::string& answer) {
                    if (status.code() != StatusCode::OUTCOME_UNKNOWN) end(status, answer);
                  });
}

}  // namespace kvhost::leader_follower
