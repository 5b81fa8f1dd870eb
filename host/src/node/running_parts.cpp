#include "node/running_parts.hpp"

#include <algorithm>
#include <thread>

#include "kvhost/abi/service.h"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

using Clock = std::chrono::steady_clock;

uint64_t connections_of(const Part& part) {
  return part.net == nullptr ? 0 : net::NetService::unreleased_connections(part.net);
}

}  // namespace

std::vector<Part*> RunningParts::of_kind(std::string_view kind) const {
  std::vector<Part*> found;
  for (const auto& part : parts_) {
    if (kind.empty() || part->is(kind)) found.push_back(part.get());
  }
  return found;
}

void RunningParts::replace(const Part* old, std::unique_ptr<Part> next) {
  const bool is_handover = next != nullptr && next->net != nullptr;
  // In this order, no client reaches the old code after the new. The socket's backlog bridges the
  // gap.
  if (old != nullptr && old->net != nullptr) net::NetService::stop_accepting(old->net);
  if (is_handover) net::NetService::finish_handover(next->net);
  std::unique_lock lock(mutex_);
  auto place = std::ranges::find(parts_, old, &std::unique_ptr<Part>::get);
  if (place == parts_.end()) return parts_.push_back(std::move(next));
  std::unique_ptr<Part> retiring = std::exchange(*place, std::move(next));
  if (*place == nullptr) parts_.erase(place);
  lock.unlock();
  const auto patience = is_handover ? settings_.handover_timeout : std::chrono::nanoseconds(0);
  retired_.push_back({std::move(retiring), Clock::now() + patience});
}

void RunningParts::set_leader(bool is_leader) {
  for (Part* const service : of_kind(KVH_KIND_SERVICE)) {
    const auto* const table = service->instance->table<kvh_service>();
    if (std::exchange(service->known_as_leader, is_leader) == is_leader) continue;
    if (!KVH_HAS(table, kvh_service, leadership_changed)) continue;
    static constexpr support::CallSite kLeadership{"leadership_changed", false};
    const support::WatchedCall watched(kLeadership, service->instance->self());
    table->leadership_changed(service->instance->self(), is_leader ? 1 : 0);
  }
}

void RunningParts::begin_drain(Retired& retired, TimePoint deadline) {
  if (retired.stop_at) return;
  retired.stop_at = deadline;
  if (const Status begun = retired.part->instance->begin_drain(deadline); !begun) {
    log_.warning(begun.message());
  }
}

void RunningParts::stop(Part& part, TimePoint deadline) {
  if (const Status drained = part.instance->finish_drain(deadline); !drained) {
    log_.warning(drained.message());
  }
  part.instance->stop(deadline);
}

bool RunningParts::advance(Retired& retired) {
  Part& part = *retired.part;
  // The engine may still be calling a policy.
  if (part.policy.use_count() > 1) return false;
  // A client's thread may still be calling a filter. Unlike use_count(), dropping the last
  // reference orders those calls before the stop.
  if (part.filter.use_count() > 1) return false;
  part.filter.reset();
  const TimePoint now = Clock::now();
  const bool has_clients = connections_of(part) != 0;
  if (!retired.stop_at && has_clients && now < retired.drain_at) return false;
  // A part without clients usually drains within this moment.
  const auto moment = std::chrono::milliseconds(retired.stop_at || has_clients ? 0 : 20);
  begin_drain(retired, now + settings_.drain_timeout);
  if (!part.instance->await_drain(now + moment) && now < *retired.stop_at) return false;
  if (connections_of(part) != 0) {
    if (now >= *retired.stop_at) net::NetService::abort_connections(part.net);
    return false;
  }
  if (const std::lock_guard lock(part.commands_mutex); part.running_commands != 0) return false;
  stop(part, now);
  return true;
}

void RunningParts::advance_retired() {
  std::erase_if(retired_, [this](Retired& retired) { return advance(retired); });
}

void RunningParts::begin_drain(std::string_view kind, TimePoint deadline) {
  for (Retired& retired : retired_) {
    if (retired.part->is(kind)) begin_drain(retired, deadline);
  }
  for (Part* const part : of_kind(kind)) {
    if (const Status begun = part->instance->begin_drain(deadline); !begun) {
      log_.warning(begun.message());
    }
  }
}

void RunningParts::await_drain(std::string_view kind, TimePoint deadline) {
  std::vector<Part*> all = of_kind(kind);
  for (const Retired& retired : retired_) {
    if (retired.part->is(kind)) all.push_back(retired.part.get());
  }
  for (Part* const part : all) {
    part->instance->await_drain(deadline);
    std::unique_lock lock(part->commands_mutex);
    part->command_ended.wait_until(lock, deadline, [part] { return part->running_commands == 0; });
  }
}

void RunningParts::stop(std::string_view kind, TimePoint deadline) {
  for (const Retired& retired : retired_) {
    if (retired.part->is(kind)) stop(*retired.part, deadline);
  }
  for (Part* const part : of_kind(kind)) stop(*part, deadline);
}

void RunningParts::destroy_all(TimePoint deadline) {
  std::unique_lock lock(mutex_);
  std::vector<std::unique_ptr<Part>> all = std::exchange(parts_, {});
  lock.unlock();
  for (Retired& retired : std::exchange(retired_, {})) all.push_back(std::move(retired.part));
  for (std::unique_ptr<Part>& part : all) {
    if (part->policy == nullptr) continue;
    // A policy that was merely at work returns within a moment.
    const auto moment = Clock::now() + std::chrono::milliseconds(100);
    while (part->policy.use_count() > 1 && Clock::now() < moment) std::this_thread::yield();
    if (part->policy.use_count() == 1) {
      stop(*part, deadline);
      continue;
    }
    // Its thread may return at any time, so it can be neither stopped nor destroyed.
    log_.warning(part->plan.component.describe() +
                 " has not returned from plan(); shutting down without waiting for it");
    static auto* const kLeftBehind = new std::vector<std::unique_ptr<Part>>;
    kLeftBehind->push_back(std::move(part));
  }
}

}  // namespace kvhost::host
