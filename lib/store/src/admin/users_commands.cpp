#include "admin/users_commands.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <string>

#include "admin/admin_parts.hpp"
#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "idempotency/request_record.hpp"
#include "kvhost/size_text.hpp"
#include "request/waiting_write.hpp"

namespace kvhost::host {
namespace {

// Every change rewrites the record, and it travels between shards as a command's argument.
constexpr std::size_t kMostUsersBytes = 512 << 10;
// Concurrent changes make a write fail its condition.
constexpr int kMostUsersAttempts = 20;

Result<uint64_t> users_in_force(const StoreCore& core) {
  if (core.node != nullptr) {
    if (const auto revision = core.node->findings().stored_users_revision) return *revision;
  }
  return Status{
      StatusCode::NOT_SUPPORTED,
      "this node has no stored users; set [security] stored_users = true on every node, and "
      "send each SIGHUP"};
}

Status check_may_change_users(CommandScope scope) {
  KVHOST_TRY_ASSIGN(const auto who, scope.admin.authorizer.principal(scope.call.facts().session));
  if (who != nullptr && std::ranges::count(who->identity.roles, kRootRole) == 0) {
    return {StatusCode::FORBIDDEN, "user \"" + who->identity.user +
                                       "\" does not have the role root, which changing users "
                                       "and roles requires"};
  }
  if (!scope.admin.router.is_enabled()) return {};
  // A restored group is held until it has suspended itself.
  const bool is_held = !scope.admin.router.check_not_held().is_ok();
  KVHOST_TRY_ASSIGN(const ShardView view, scope.admin.router.view(scope.engine));
  if (view.map.shards.empty() || view.map.shards.front().id != view.ownership.shard) {
    return {StatusCode::CONFLICT, "only the first shard changes users; send the command there"};
  }
  if (!is_held && !view.ownership.is_suspended) return {};
  return {StatusCode::STARTING,
          "the first shard cannot change users until it serves, because other shards may have "
          "newer ones; see `kvctl shard status`"};
}

Status write_users(CommandScope scope, const engine::GetResult& old, std::string_view record) {
  if (record.size() > kMostUsersBytes && record.size() > old.value.view().size()) {
    return {StatusCode::TOO_LARGE, "the stored users and roles would exceed " +
                                       exact_size_text(kMostUsersBytes) +
                                       "; for more users, use the authenticator jwt"};
  }
  engine::WriteBatch batch;
  // This condition has batch format 5, which members without stored users do not accept.
  batch.require_comparison(kUsersSpace, {}, {}, static_cast<int64_t>(old.version));
  batch.put(kUsersSpace, {}, record);
  const auto timeout_ns = static_cast<uint64_t>(scope.core.settings.request_timeout.count());
  return WaitingWrite().run(scope.core, batch, monotonic_ns() + timeout_ns).status;
}

}  // namespace

Result<boost::json::object> run_users_command(CommandScope scope, std::string_view arguments) {
  KVHOST_TRY(users_in_force(scope.core).status());
  for (int attempt = 0; attempt < kMostUsersAttempts; ++attempt) {
    KVHOST_TRY(pass_read_barrier(scope, scope.core.settings.request_timeout));
    KVHOST_TRY_ASSIGN(const engine::GetResult old, scope.engine.get({}, kUsersSpace, {}));
    KVHOST_TRY_ASSIGN(
        const UsersEdit edit,
        scope.core.node->access.edit_users(old.value.view(), arguments.empty() ? "{}" : arguments));
    if (edit.record) {
      KVHOST_TRY(check_may_change_users(scope));
      const Status written = write_users(scope, old, *edit.record);
      if (written.code() == StatusCode::CONDITION_FAILED) continue;
      KVHOST_TRY(written);
    }
    return boost::json::parse(edit.answer).as_object();
  }
  return Status(StatusCode::OVERLOADED, "other changes of the users keep coming first");
}

Result<boost::json::object> run_users_copy(CommandScope scope, std::string_view text) {
  KVHOST_TRY_ASSIGN(const uint64_t in_force, users_in_force(scope.core));
  KVHOST_TRY_ASSIGN(const auto arguments, CommandArguments::parse(kUsersCopyCommand, text,
                                                                  {"record", "unless", "version"}));
  KVHOST_TRY_ASSIGN(const auto record, arguments.text("record"));
  KVHOST_TRY_ASSIGN(const auto unless, arguments.text("unless"));
  // An outdated copy could bring a removed user back.
  if (unless) KVHOST_TRY(pass_read_barrier(scope, scope.core.settings.request_timeout));
  KVHOST_TRY_ASSIGN(const engine::GetResult old, scope.engine.get({}, kUsersSpace, {}));
  KVHOST_TRY_ASSIGN(const uint64_t version, arguments.number("version", old.version, INT64_MAX));
  if (version != old.version) {
    return Status(StatusCode::CONDITION_FAILED, "the users have changed in the meantime");
  }
  if (record) KVHOST_TRY(write_users(scope, old, *record));
  const std::string fingerprint = std::to_string(fingerprint_of(old.value.view()));
  boost::json::object answer{
      {"fingerprint", fingerprint}, {"version", old.version}, {"in_force", in_force}};
  if (unless && *unless != fingerprint) answer["record"] = std::string(old.value.view());
  return answer;
}

}  // namespace kvhost::host
