#include "admin/continue_command.hpp"

#include <algorithm>
#include <future>
#include <memory>

#include "admin/admin_parts.hpp"
#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "diagnosis/json_path.hpp"
#include "kvhost/engine/version_skip.hpp"
#include "replica/skip_entry.hpp"
#include "request/waiting_write.hpp"

namespace kvhost::host {
namespace {

// Otherwise etcd's clients would list again and find no keys.
Status check_served_space(const NodeOwners* node) {
  bool serves_another = false;
  for (const TransportFacts& transport :
       node == nullptr ? std::vector<TransportFacts>() : node->components.transports()) {
    boost::system::error_code ignored;
    const auto info = boost::json::parse(transport.info_json, ignored);
    const auto* const space = support::member_of(info, {"tracked_space"});
    if (space != nullptr && *space == 0) return {};
    serves_another = serves_another || space != nullptr;
  }
  if (!serves_another) return {};
  return {StatusCode::NOT_SUPPORTED,
          "an import fills key space 0, but the transport serves another; remove its option space"};
}

Status skip_on_all_members(CommandScope scope, uint64_t version) {
  Ordering* const ordering = scope.core.ordering;
  if (ordering == nullptr) return engine::skip_versions(scope.engine, version);
  if ((ordering->traits() & KVH_TRAIT_OWN_LOG) == 0) {
    if (ordering->view().is_alone) return engine::skip_versions(scope.engine, version);
    return {StatusCode::NOT_SUPPORTED,
            ordering->name() + " has no log of its own; import into a standalone node instead"};
  }
  const auto answer = std::make_shared<std::promise<Status>>();
  auto ordered = answer->get_future();
  const std::chrono::nanoseconds patience = scope.core.settings.request_timeout;
  ordering->propose(internal_call(monotonic_ns() + static_cast<uint64_t>(patience.count())),
                    skip_entry(version),
                    [answer](const WriteOutcome& outcome) { answer->set_value(outcome.status); });
  if (ordered.wait_for(patience) == std::future_status::ready) return ordered.get();
  return {StatusCode::OUTCOME_UNKNOWN, "a quorum has not answered in time; repeat the command"};
}

}  // namespace

Result<boost::json::object> run_continue_command(CommandScope scope, std::string_view text) {
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("versions-continue", text, {"above"}));
  KVHOST_TRY_ASSIGN(const uint64_t above, arguments.number("above", 0, engine::kHighestSkipTarget));
  if (above == 0) {
    return Status(StatusCode::INVALID_ARGUMENT, R"(versions-continue: "above" is missing)");
  }
  KVHOST_TRY(scope.admin.router.check_unsharded("etcd's revisions"));
  KVHOST_TRY(check_served_space(scope.core.node));
  KVHOST_TRY(pass_read_barrier(scope, scope.core.settings.request_timeout));
  KVHOST_TRY(scope.core.space.refusal(scope.engine));
  KVHOST_TRY_ASSIGN(const auto rows, scope.engine.iterator({}, {}));
  rows->seek_to_first();
  KVHOST_TRY(rows->status());
  if (rows->valid()) return Status(StatusCode::CONFLICT, "the store is not empty");

  const uint64_t mark = std::max(above, scope.engine.last_sequence());
  KVHOST_TRY(skip_on_all_members(scope, above));
  engine::WriteBatch batch;
  batch.track(0, mark);
  const Status marked = WaitingWrite().run(scope.core, batch).status;
  if (marked.code() != StatusCode::COMPACTED) KVHOST_TRY(marked);
  return boost::json::object{{"version", mark}};
}

}  // namespace kvhost::host
