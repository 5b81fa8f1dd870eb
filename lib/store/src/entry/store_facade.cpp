#include "entry/store_facade.hpp"

#include <future>
#include <utility>

#include "admin/readiness.hpp"
#include "admin/replacement_record.hpp"
#include "entry/store_parts.hpp"
#include "entry/store_table.hpp"
#include "kvhost/assert.hpp"
#include "request/step_call.hpp"

namespace kvhost::host {

StoreFacade::StoreFacade(StoreSettings settings, TimerService& timer, ExecutorService& executor)
    : core_(std::make_unique<StoreParts>(std::move(settings), timer, executor)) {
  add_table();
}

bool StoreFacade::is_ready() const { return readiness_of(core_->admin).reasons.empty(); }
bool StoreFacade::is_ready_for_reads() const { return readiness_of(core_->admin).serves_reads; }

void StoreFacade::attach_access(AccessHooks& hooks) { core_->logins.attach(hooks); }

void StoreFacade::set_policy(std::shared_ptr<const AccessPolicy> policy) {
  core_->audits_writes = !policy->audited_prefixes.empty();
  core_->logins.set_policy(std::move(policy));
}

void StoreFacade::end_expired_logins() { core_->logins.end_expired(); }

void StoreFacade::set_filters(FilterChain chain) { core_->filters.set_chain(std::move(chain)); }

StoreFacade::~StoreFacade() {
  stop();
  core_->commands.wait();
}

void StoreFacade::announce(PlannedNode node) { core_->admin.planned = std::move(node); }

void StoreFacade::attach(engine::Engine& engine, Ordering* ordering, const NodeOwners* node) {
  core_->ordering = ordering;
  core_->node = node;
  core_->has_retention = engine.history_statistics().is_enabled;
  core_->engine.store(&engine, std::memory_order_release);
}

void StoreFacade::attach_history(engine::ChangeHistory& history) {
  WatchHub::Obstacle obstacle;
  if (core_->ordering != nullptr) obstacle = [this] { return obstacle_of(*core_->ordering); };
  core_->watches.start(core_->history.emplace(history, *core_->engine.load()), std::move(obstacle));
}

void StoreFacade::watch_replacement() { host::watch_replacement(*core_); }

Status StoreFacade::refresh_routing() { return core_->router.refresh(*core_->engine.load()); }

void StoreFacade::sample_rates() {
  const uint64_t now_ns = monotonic_ns();
  if (!core_->admin.rates.is_due(now_ns)) return;
  const engine::Statistics statistics = core_->engine.load()->statistics();
  core_->admin.rates.add(RateSample::take(now_ns, *core_->counters, statistics));
  core_->admin.pace.sample_syncs(statistics, now_ns);
  core_->activity.tick();
}

void StoreFacade::set_slow_threshold(std::chrono::nanoseconds threshold) {
  core_->activity.slow_log.set_threshold(threshold);
}

std::optional<std::string> StoreFacade::take_slow_line() {
  return core_->activity.slow_log.take_log_line(monotonic_ns());
}

void StoreFacade::set_cluster_refusal(Status refusal) {
  core_->space.set_cluster_refusal(std::move(refusal));
}

void StoreFacade::serve() { core_->state.store(StoreState::kReady, std::memory_order_release); }

void StoreFacade::start_expiry() { core_->keeper.start(); }

bool StoreFacade::run_expiry_round(uint64_t monotonic_ms) {
  return core_->keeper.run_round(monotonic_ms);
}

void StoreFacade::end_writes(TimePoint deadline) {
  core_->have_writes_ended = true;
  core_->keeper.stop();
  core_->submitters.wait_until(deadline);
  const auto applied = std::make_shared<std::promise<void>>();
  const auto barrier = applied->get_future();
  submit_and_apply(*core_, engine::WriteBatch(), 0,
                   [applied](const WriteOutcome&) { applied->set_value(); });
  barrier.wait_until(deadline);
}

void StoreFacade::begin_drain() {
  // Clients cannot renew their leases here from now on.
  core_->keeper.stop();
  core_->state.store(StoreState::kDraining, std::memory_order_release);
}

void StoreFacade::finish_drain(TimePoint deadline) {
  core_->state.store(StoreState::kStopped, std::memory_order_release);
  core_->keeper.stop();
  core_->watches.stop();
  core_->pending.drain(deadline);
}

void StoreFacade::stop() {
  core_->state.store(StoreState::kStopped, std::memory_order_release);
  core_->keeper.stop();
  core_->watches.stop();
  core_->pending.stop();
  core_->work.wait();
  core_->sessions.clear_resources();
  KVHOST_INVARIANT(core_->pending.size() == 0, "a call is still pending after the store stopped");
  KVHOST_INVARIANT(core_->counters->snapshots == 0 && core_->counters->cursors == 0,
                   "a snapshot or cursor is still open after the store stopped");
  core_->engine.store(nullptr, std::memory_order_release);
}

StoreCounters& StoreFacade::counters() { return *core_->counters; }

}  // namespace kvhost::host
