#include "access/filter_gate.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "request/delayed_refusal.hpp"

namespace kvhost::host {

// What the filters need from a session. Each session has its own, so that a write changes only one
// reference count, which no other connection shares.
struct FilteredClient {
  FilterChain chain;
  std::shared_ptr<const Principal> principal;
  std::string transport;
  std::vector<kvh_bytes> roles;  // point into `principal`
};

namespace {

// A client that ignores its rate limit would otherwise get refusals as fast as it can send, and
// the node would spend as much CPU time on those as on the writes that the limit prevents.
constexpr uint64_t kShortestRefusalDelayNs = 100'000'000;
// Deep pipelines get many refusals in that time, so these are spaced out further. After one second
// a bucket is full again, so a longer delay would cost the client a part of its rate.
constexpr uint64_t kRefusalSpacingNs = 200'000;
constexpr uint64_t kLongestRefusalDelayNs = 1'000'000'000;

bool only_deletes(const WriteInput& input) {
  for (uint64_t i = 0; i < input.op_count; ++i) {
    const uint32_t type = input.op(i).type;
    if (type != KVH_OP_DELETE && type != KVH_OP_DELETE_RANGE) return false;
  }
  return true;
}

}  // namespace

void FilterGate::set_chain(FilterChain chain) {
  {
    const std::lock_guard lock(mutex_);
    if (chain == chain_) return;
    chain_.swap(chain);
    sees_deletes_ = std::ranges::any_of(chain_, &ChainedFilter::sees_deletes);
    has_filters_.store(!chain_.empty(), std::memory_order_release);
  }
  // A session that has bound the previous chain did so under its mutex, so this visit follows it.
  core_.sessions.visit_clients([](SessionClient& client) {
    client.filtered.reset();
    return false;
  });
}

std::shared_ptr<const FilteredClient> FilterGate::bind(const SessionClient& client) const {
  auto bound = std::make_shared<FilteredClient>();
  bound->principal = client.principal;
  bound->transport = client.transport;
  if (client.principal) {
    for (const std::string& role : client.principal->identity.roles) {
      bound->roles.push_back(detail::to_bytes(role));
    }
  }
  const std::lock_guard lock(mutex_);
  bound->chain = chain_;
  return bound;
}

Status FilterGate::check(const kvh_call& call, const WriteInput& input,
                         const CallTime& time) const {
  if (is_service_session(call.session) || input.op_count == 0) return {};
  const bool is_delete = only_deletes(input);
  if (is_delete && !sees_deletes_) return {};
  std::shared_ptr<const FilteredClient> client;
  const bool is_open = core_.sessions.with_client(call.session, [&](SessionClient& session) {
    if (!session.filtered || session.filtered->principal != session.principal) {
      session.filtered = bind(session);
    }
    client = session.filtered;
  });
  if (!is_open) return SessionTable::not_open(call.session);
  const kvh_filtered_write write{
      .size = sizeof(kvh_filtered_write),
      .space = call.space,
      .user = client->principal ? detail::to_bytes(client->principal->identity.user) : kvh_bytes{},
      .roles = client->roles.data(),
      .role_count = client->roles.size(),
      .transport = detail::to_bytes(client->transport),
      .ops = input.ops,
      .op_count = input.op_count,
      .op_stride = input.op_stride,
      .conditions = input.conditions,
      .condition_count = input.condition_count,
      .condition_stride = input.condition_stride,
      .received_ns = time.started_ns};
  for (const auto& filter : client->chain) {
    if (is_delete && !filter->sees_deletes()) continue;
    Status verdict = filter->check(write);
    if (verdict.is_ok()) continue;
    KVHOST_INVARIANT(verdict.reason() == KVH_REASON_FILTERED, "a refusal does not name its filter");
    return verdict;
  }
  return {};
}

uint64_t FilterGate::next_delay_ns(uint64_t now_ns) {
  // Threads that overwrite each other's update only shorten a delay.
  const uint64_t due_ns =
      std::clamp(last_due_ns_.load(std::memory_order_relaxed) + kRefusalSpacingNs,
                 now_ns + kShortestRefusalDelayNs, now_ns + kLongestRefusalDelayNs);
  last_due_ns_.store(due_ns, std::memory_order_relaxed);
  return due_ns - now_ns;
}

int32_t FilterGate::refuse(RequestKind kind, const kvh_call& call, const CallTime& time,
                           const Status& refusal, kvh_done done, kvh_error* error) {
  // Most of the table stays free for the calls of other clients.
  if (refusal.code() == StatusCode::OVERLOADED && (call.flags & KVH_CALL_UNDELAYED) == 0 &&
      core_.pending.size() < core_.settings.max_pending_calls / 4) {
    // The refusal must arrive before the client's own timeout, which would hide its cause.
    const uint64_t timeout_ns = time.deadline_ns - std::min(time.deadline_ns, time.started_ns);
    const uint64_t due_ns =
        time.started_ns + std::min(next_delay_ns(time.started_ns), timeout_ns / 2);
    const auto delayed = CallRef<DelayedRefusal>::adopt(new DelayedRefusal(
        core_.pending, {kind, call.session, call.token, due_ns, time.started_ns, done}, refusal));
    if (core_.pending.add(*delayed).is_ok()) return KVH_PENDING;
  }
  return core_.answer(kind, time, refusal, error);
}

}  // namespace kvhost::host
