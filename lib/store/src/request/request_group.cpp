#include "request/request_group.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {
namespace {

// Calls share the first one's deadline if theirs are this close to it, and much further away.
constexpr uint64_t kDeadlineSpreadNs = 10'000'000;
constexpr uint64_t kShortestSharedWaitNs = 10 * kDeadlineSpreadNs;

thread_local RequestGroup* open_group = nullptr;

}  // namespace

// A trace belongs to one request, and the strategy must see it.
bool may_share(const kvh_call& call, uint64_t now_ns) {
  return call.trace.size == 0 && call.deadline_ns >= now_ns + kShortestSharedWaitNs;
}

bool are_close(uint64_t one_ns, uint64_t other_ns) {
  return std::max(one_ns, other_ns) - std::min(one_ns, other_ns) <= kDeadlineSpreadNs;
}

void RequestGroup::begin(StoreCore& core) noexcept {
  thread_local RequestGroup group;
  if (open_group != nullptr) return;
  group.core_ = &core;
  open_group = &group;
}

void RequestGroup::submit(StoreCore& core) noexcept {
  RequestGroup* const group = of(core);
  if (group == nullptr) return;
  open_group = nullptr;
  group->start_deferred();
  group->submit_barrier();
}

RequestGroup* RequestGroup::of(const StoreCore& core) {
  return open_group != nullptr && open_group->core_ == &core ? open_group : nullptr;
}

bool RequestGroup::defer_start(const kvh_call& call, uint64_t batch_bytes) {
  if (batch_bytes > kSharedBatchBytes || !may_share(call, monotonic_ns())) return false;
  if (!deferred_) deferred_ = core_->work.hold();
  return true;
}

void RequestGroup::start_deferred() noexcept {
  const ActivityCount::Guard starting = std::move(deferred_);
  if (!starting) return;
  StoreCore& core = *core_;
  if (core.ordering != nullptr) {
    detail::swallowed([&] { core.ordering->start_proposals(); });
  } else if (engine::Engine* const engine = core.engine.load(std::memory_order_acquire)) {
    engine->start_writes();
  }
}

void RequestGroup::add_barrier(const kvh_call& call, Ordering::BarrierDone done) {
  if (!may_share(call, monotonic_ns())) return core_->ordering->read_barrier(call, std::move(done));
  while (readers_ != nullptr &&
         !(barrier_call_.read_level == call.read_level &&
           ((barrier_call_.flags ^ call.flags) & KVH_CALL_READS_ON_FOLLOWER) == 0 &&
           are_close(barrier_call_.deadline_ns, call.deadline_ns))) {
    submit_barrier();
  }
  if (readers_ == nullptr) {
    readers_ = std::make_shared<std::vector<Ordering::BarrierDone>>();
    barrier_call_ = call;
  }
  readers_->push_back(std::move(done));
}

// The barrier is requested after every one of these reads began, so it is valid for all of them.
void RequestGroup::submit_barrier() noexcept {
  const auto readers = std::move(readers_);
  if (readers == nullptr || readers->empty()) return;
  const kvh_call call = barrier_call_;
  const auto pass_on = [readers](const Result<ReadBarrier>& barrier) {
    for (const Ordering::BarrierDone& reader : *readers) reader(barrier);
  };
  Status failure(StatusCode::OUT_OF_MEMORY, {});
  detail::swallowed([&] {
    Status serving = core_->check_calls_go_on();
    if (serving.is_ok()) core_->ordering->read_barrier(call, pass_on);
    failure = std::move(serving);
  });
  if (!failure.is_ok()) detail::swallowed([&] { pass_on(failure); });
}

}  // namespace kvhost::host
