#include "admin/settle_command.hpp"

#include <chrono>
#include <string>
#include <thread>

#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/engine/idle_wait.hpp"
#include "replica/guarded_clock.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kSettlePollInterval{20};
// A barrier cannot be interrupted, so a short one is repeated.
constexpr std::chrono::seconds kSettleBarrierPatience{1};

// Repeats `is_done`, which returns Result<bool>, until it is true or the wait has to end.
template <typename Condition>
Status settle_until(CommandScope scope, const char* awaited, const Condition& is_done) {
  scope.awaited->store(awaited);
  for (;;) {
    KVHOST_TRY(scope.core.check_serving());
    if (scope.call.is_taken()) return {StatusCode::CANCELLED, "the call has been given up"};
    KVHOST_TRY(scope.engine.background_error().with_context("the node cannot settle"));
    KVHOST_TRY_ASSIGN(const bool has_ended, is_done());
    if (has_ended) return {};
    std::this_thread::sleep_for(kSettlePollInterval);
  }
}

// An election or a backlog ends by itself, so the errors that they cause do not end the wait.
Result<bool> has_applied_committed_entries(CommandScope scope) {
  const Status passed = pass_read_barrier(scope, kSettleBarrierPatience);
  if (!passed.is_ok() && !passed.info().retryable) return passed;
  return passed.is_ok();
}

Result<bool> has_engine_become_idle(CommandScope scope) {
  const auto is_cancelled = [&] {
    return scope.call.is_taken() || scope.core.state.load() != StoreState::kReady;
  };
  const Status idle = engine::wait_until_idle(scope.engine, is_cancelled);
  // An engine that is closing also returns OK. The next poll reports why the wait has ended.
  if (is_cancelled()) return false;
  KVHOST_TRY(idle.with_context("the node cannot settle"));
  return true;
}

}  // namespace

// Each step can cause work for the later ones: an applied entry can fill a memtable, and every step
// can log.
Result<boost::json::object> run_settle_command(CommandScope scope, std::string_view text) {
  KVHOST_INVARIANT(scope.awaited != nullptr, "settle cannot report what it waits for");
  KVHOST_INVARIANT(scope.call.facts().deadline_ns != UINT64_MAX, "settle has no time limit");
  KVHOST_TRY(CommandArguments::parse(kSettleCommand, text, {}).status());
  const NodeOwners* const node = scope.core.node;
  if (scope.core.ordering != nullptr) {
    const int64_t began_ms = boot_ms();
    KVHOST_TRY(settle_until(scope, "the replication log, which needs a leader and a quorum",
                            [&] { return has_applied_committed_entries(scope); }));
    KVHOST_TRY(settle_until(scope, "the feature level", [&]() -> Result<bool> {
      return node == nullptr || node->membership.is_level_settled(began_ms);
    }));
  }
  KVHOST_TRY(settle_until(scope, "flushes, compactions and deletions of files",
                          [&] { return has_engine_become_idle(scope); }));
  KVHOST_TRY(settle_until(scope, "its log to be written to stderr",
                          [&]() -> Result<bool> { return node == nullptr || node->flush_log(); }));
  return boost::json::object{};
}

Status settle_abandoned(Abandon why, const char* awaited) {
  const StatusCode code = why == Abandon::kDeadline    ? StatusCode::DEADLINE_EXCEEDED
                          : why == Abandon::kCancelled ? StatusCode::CANCELLED
                                                       : StatusCode::DRAINING;
  return {code, "settle: " + cause_of(why) + " while the node was waiting for " +
                    (awaited != nullptr ? awaited : "an earlier settle to end")};
}

}  // namespace kvhost::host
