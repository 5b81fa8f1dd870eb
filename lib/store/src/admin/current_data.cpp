#include "admin/current_data.hpp"

#include <future>
#include <memory>

#include "admin/admin_parts.hpp"
#include "shard/shard_info.hpp"

namespace kvhost::host {

Status pass_read_barrier(CommandScope scope, std::chrono::nanoseconds patience) {
  StoreCore& core = scope.core;
  const uint64_t session = scope.call.facts().session;
  // This level also fails on a node that its cluster has removed.
  KVHOST_TRY(core.resolve_level(KVH_READ_LOCAL, session).status());
  KVHOST_TRY_ASSIGN(const uint32_t level, core.resolve_level(KVH_READ_DEFAULT, session));
  if (!core.needs_barrier(level)) return {};
  KVHOST_TRY(core.check_serving());
  kvh_call call = internal_call(monotonic_ns() + static_cast<uint64_t>(patience.count()));
  call.read_level = level;
  call.session = session;
  const auto passed = std::make_shared<std::promise<Status>>();
  core.ordering->read_barrier(call, core.work.counted([passed](const Result<ReadBarrier>& barrier) {
    passed->set_value(barrier.status());
  }));
  return passed->get_future().get();
}

Status check_is_current(CommandScope scope, std::chrono::nanoseconds patience) {
  Status status = pass_read_barrier(scope, patience);
  if (status.is_ok()) {
    const auto obstacle = shard_obstacle(scope.admin.router, scope.engine);
    if (obstacle) status = {StatusCode::CONFLICT, *obstacle};
  }
  return status.with_context("this node's data may be outdated");
}

Status check_is_current(CommandScope scope) {
  return check_is_current(scope, scope.core.settings.request_timeout);
}

}  // namespace kvhost::host
