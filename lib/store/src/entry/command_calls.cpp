// kvh_store.command: runs on the background lane; what begins with kClusterPrefix at the strategy,
// whose thread it is then.
#include <atomic>
#include <optional>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/key_lease.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/ticket.hpp"
#include "access/owed_reply.hpp"
#include "access/tickets.hpp"
#include "admin/admin_commands.hpp"
#include "admin/audited_arguments.hpp"
#include "admin/backup_source_commands.hpp"
#include "admin/digest_command.hpp"
#include "admin/settle_command.hpp"
#include "admin/users_commands.hpp"
#include "request/step_call.hpp"
#include "entry/lease_lookup.hpp"
#include "entry/store_parts.hpp"

namespace kvhost::host {
namespace {

using detail::to_view;

// What a strategy may take for a command, where the caller does not say.
constexpr uint64_t kClusterPatienceNs = 60'000'000'000;
constexpr uint64_t kMaxArgumentBytes = 1 << 20;
// These are parsed before the right is checked.
constexpr uint64_t kMaxShownBytes = 16 << 10;

// Shards send this command to each other several times a second, so only denials are audited. Its
// arguments may hold a value of the largest size.
constexpr std::string_view kShardPeerCommand = "service/sharding/peer";

bool is_for_cluster(const StoreParts& core, std::string_view name) {
  return core.ordering != nullptr && name.starts_with(kClusterPrefix);
}

bool can_end_logins(std::string_view name) { return name == "users" || name == "plugin-reload"; }

class CommandCall final : public StepCall {
 public:
  CommandCall(const AdmittedCall& admitted, StoreParts& parts, std::string_view name,
              std::string_view arguments, kvh_bytes_sink sink)
      : StepCall(admitted), parts_(parts), name_(name), arguments_(arguments), sink_(sink) {}

  Status begin() {
    return on_lane([this](StepCall&) { return execute(); }, lane_of_command(name_),
                   parts_.commands);
  }
  Status abandoned(Abandon why) const override {
    if (name_ == kSettleCommand) return settle_abandoned(why, awaited_);
    return {StatusCode::OUTCOME_UNKNOWN,
            name_ + ": " + cause_of(why) + "; the operation continues in the background"};
  }

 private:
  Status deliver(const Result<std::string>& answer) {
    return complete([&] {
      if (answer) detail::send(sink_, *answer);
      return answer.status();
    });
  }
  Status execute() {
    std::optional<OwedReply> owed;
    if (can_end_logins(name_))
      owed.emplace(parts_.sessions, parts_.logins.hooks(), facts().session);
    try {
      if (is_for_cluster(parts_, name_)) return run_cluster_command();
      engine::Engine* const engine = parts_.engine.load(std::memory_order_acquire);
      if (engine == nullptr) return parts_.check_serving();
      return deliver(
          run_admin_command({*engine, parts_, parts_.admin, *this, &awaited_}, name_, arguments_));
    } catch (const std::exception& thrown) {
      return deliver(Status(StatusCode::INTERNAL, name_ + ": " + thrown.what()));
    }
  }

  Status run_cluster_command() {
    const std::string_view name = std::string_view(name_).substr(kClusterPrefix.size());
    if (name == kDigestCommand) {
      KVHOST_TRY(parts_.check_has_joined(facts().session));
      return deliver(run_digest_command(*parts_.ordering, engine(), arguments_));
    }
    kvh_call timed = call();
    if (timed.deadline_ns == UINT64_MAX)
      timed.deadline_ns = facts().started_ns + kClusterPatienceNs;
    const bool removes = name == "remove";
    if (removes) parts_.ordering->note_removal(arguments_);
    const auto answered = [this, removes](const Result<std::string>& answer) {
      if (removes) parts_.ordering->note_removal(arguments_);
      return deliver(answer);
    };
    parts_.ordering->command(timed, name, arguments_, parts_.work.counted(resume(answered)));
    return {};
  }

  StoreParts& parts_;
  const std::string name_;
  const std::string arguments_;
  const kvh_bytes_sink sink_;
  std::atomic<const char*> awaited_{nullptr};
};

}  // namespace

int32_t start_command(StoreParts& core, const kvh_call* call, kvh_bytes name, kvh_bytes arguments,
                      kvh_bytes_sink sink, kvh_done done, kvh_error* error) {
  if (to_view(name) == kTicketCommand)
    return start_ticket_issue(core, core.logins, call, sink, done, error);
  if (to_view(name) == kLeaseOfCommand)
    return start_lease_lookup(core, call, arguments, sink, done, error);
  CallTime time;
  const auto admitted = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    if (to_view(name) == kShardPeerCommand) {
      return core.authorizer.check_rights(call->session, KVH_RIGHT_SHARD, kShardPeerCommand);
    }
    // The audit log has the "backup-open", and needs no line for each piece.
    if (to_view(name) == kBackupReadCommand && arguments.size <= kMaxArgumentBytes) {
      return core.authorizer.check_rights(call->session, KVH_RIGHT_ADMIN, kBackupReadCommand);
    }
    // It returns hashes, and a shard runs it several times a second.
    const bool copies_users = to_view(name) == kUsersCopyCommand;
    if (copies_users && is_service_session(call->session)) return {};
    const bool is_known =
        !copies_users && (is_for_cluster(core, to_view(name)) || is_admin_command(to_view(name)));
    const bool is_shown =
        is_known && !has_secret_arguments(to_view(name)) && arguments.size <= kMaxShownBytes;
    KVHOST_TRY(core.authorizer.use_rights(call->session, KVH_RIGHT_ADMIN, to_view(name),
                                          is_shown ? audited_arguments(to_view(arguments)) : ""));
    if (!is_known) return unknown_command(to_view(name), core.ordering != nullptr);
    if (arguments.size <= kMaxArgumentBytes) return {};
    return {StatusCode::TOO_LARGE, "the arguments are " + std::to_string(arguments.size) +
                                       " bytes; the limit is " +
                                       exact_size_text(kMaxArgumentBytes)};
  };
  if (const Status status = admitted(); !status) {
    return core.answer(RequestKind::kCommand, time, status, error);
  }
  // A command takes as long as it takes, unless the caller says otherwise.
  if (call->deadline_ns == 0) time.deadline_ns = UINT64_MAX;
  if (to_view(name) == kSettleCommand && time.deadline_ns == UINT64_MAX) {
    time.deadline_ns = time.started_ns + kSettlePatienceNs;
  }
  return StepCall::start<CommandCall>({core, RequestKind::kCommand, *call, time, done, error}, core,
                                      to_view(name), to_view(arguments), sink);
}

}  // namespace kvhost::host
