#include "node/hang_watch.hpp"

#include <algorithm>
#include <utility>

#include "adapters/authenticator_adapter.hpp"
#include "adapters/replication_adapter.hpp"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/service.h"
#include "kvhost/engine/disk_faults.hpp"
#include "node/service_manager.hpp"
#include "request/pending_call.hpp"
#include "support/periodic_thread.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kLookInterval{500};
constexpr std::chrono::seconds kSlowAge{1};
constexpr std::chrono::seconds kHungAge{5};

bool may_fail_liveness(const ComponentIdentity& component) {
  return component.kind != KVH_KIND_COMPACTION && component.kind != KVH_KIND_SERVICE &&
         component.kind != KVH_KIND_EXPORTER;
}

// The signal for a backtrace makes system calls such as recv() and poll() fail with EINTR.
void log_hang(const CallOwner& owner, const support::CallSite& site, pid_t thread,
              const std::string& text) {
  if (site.may_block) return owner.log().warning(text);
  // The engine counts a policy that misses its deadline.
  if (owner.identity().kind != KVH_KIND_COMPACTION) owner.count_fault();
  owner.log().error(text);
  const std::optional<StackFacts> stack = sample_stack(thread);
  if (!stack) return owner.log().error("  no backtrace: the thread does not take signals");
  for (std::size_t i = 0; i < stack->frame_count; ++i) {
    owner.log().error(FrameText(stack->frames[i]).view());
  }
}

}  // namespace

void HangWatch::start() {
  using Clock = std::chrono::steady_clock;
  auto step = [this, watchdog = ServiceWatchdog(), due = Clock::now() + kLookInterval]() mutable {
    look(Clock::now() < due + kLookInterval / 2);
    watchdog.report(!liveness_failure());
    due = Clock::now() + kLookInterval;
    return kLookInterval;
  };
  thread_ = support::repeat_on_thread("kvhost-hangs", kLookInterval, std::move(step));
}

void HangWatch::look(bool is_on_time) {
  look_at_disks();
  std::map<pid_t, WatchedThread> earlier = std::exchange(threads_, {});
  std::map<const CallOwner*, CallOwner::Delay> delays;
  std::vector<Hang> hangs;
  for (const support::ThreadCalls& open : support::open_calls()) {
    WatchedThread& thread = threads_[open.thread];
    const auto known = earlier.find(open.thread);
    if (known != earlier.end() && known->second.calls.front().serial == open.calls.front().serial) {
      thread = std::move(known->second);
      earlier.erase(known);
    }
    age_calls(open, thread, is_on_time);
    if (auto hang = examine(open, thread, delays)) hangs.push_back(std::move(*hang));
  }
  for (const auto& [id, ended] : earlier) {
    if (const auto owner = ended.logged.lock()) owner->log().info("the call has returned");
  }
  for (const auto& owner : CallOwner::all()) owner->set_delay(delays[owner.get()]);
  if (is_on_time && !is_disk_stuck_) {
    AuthenticatorAdapter::report_overdue_calls(monotonic_ns());
    ReplicationAdapter::report_overdue_calls(monotonic_ns());
  }
  // troubles() shows only the first hang of a component.
  std::ranges::stable_sort(hangs, {}, &Hang::is_allowed);
  const detail::MutexLock lock(mutex_);
  hangs_ = std::move(hangs);
}

// Reading every thread's state is expensive, so it waits for a reason.
void HangWatch::look_at_disks() {
  is_disk_stuck_ = engine::longest_log_wait() > kLookInterval;
  const std::map<pid_t, Duration> earlier = std::exchange(disk_waiters_, {});
  const auto is_slow = [](const auto& one) { return one.second.calls.front().age >= kSlowAge; };
  if (std::ranges::none_of(threads_, is_slow)) return;
  for (const pid_t thread : own_threads()) {
    const auto [state, cpu_time] = thread_state(thread);
    if (state != 'D') continue;
    disk_waiters_[thread] = cpu_time;
    const auto known = earlier.find(thread);
    is_disk_stuck_ = is_disk_stuck_ || (known != earlier.end() && known->second == cpu_time);
  }
}

void HangWatch::age_calls(const support::ThreadCalls& open, WatchedThread& thread,
                          bool is_on_time) const {
  Duration step{0};
  if (!thread.calls.empty()) {
    const auto [state, cpu_time] = thread_state(open.thread);
    const Duration used = cpu_time - thread.cpu_time.value_or(cpu_time);
    thread.cpu_time = cpu_time;
    // A thread that alternates between the disk and the CPU is probably being paged in.
    const bool is_waiting = state == 'S' || (state == 'D' && used == Duration(0));
    step = std::min(is_waiting && is_on_time ? kLookInterval : used, kLookInterval);
  }
  thread.calls.resize(open.calls.size());
  for (std::size_t depth = 0; depth < open.calls.size(); ++depth) {
    AgingCall& call = thread.calls[depth];
    if (call.serial != open.calls[depth].serial) {
      call = {open.calls[depth].serial};
      continue;
    }
    call.age += step;
    if (!is_disk_stuck_) call.age_without_disk += step;
  }
}

// The innermost call that has lasted is to blame, but an outer one may be what clients wait for.
std::optional<HangWatch::Hang> HangWatch::examine(
    const support::ThreadCalls& open, WatchedThread& thread,
    std::map<const CallOwner*, CallOwner::Delay>& delays) const {
  const AgingCall& outermost = thread.calls.front();
  if (outermost.age < kSlowAge) return std::nullopt;
  std::shared_ptr<CallOwner> blamed;
  std::size_t blamed_depth = 0;
  bool blocks_clients = false;
  for (std::size_t depth = 0; depth < open.calls.size(); ++depth) {
    if (thread.calls[depth].age < kSlowAge) break;
    auto owner = CallOwner::of_callee(open.calls[depth].callee);
    if (owner == nullptr) continue;
    blocks_clients = blocks_clients || (open.calls[depth].site->blocks_clients &&
                                        owner->identity().kind != KVH_KIND_EXPORTER);
    blamed = std::move(owner);
    blamed_depth = depth;
  }
  if (blamed == nullptr) return std::nullopt;
  const AgingCall& call = thread.calls[blamed_depth];
  CallOwner::Delay& delay = delays[blamed.get()];
  delay = std::max(delay, call.age < kHungAge ? CallOwner::Delay::kSlow : CallOwner::Delay::kHung);
  if (call.age < kHungAge) return std::nullopt;

  const support::CallSite& site = *open.calls[blamed_depth].site;
  Hang hang{blamed.get(),
            blamed->identity().describe() + " has not returned from " + site.name + " for " +
                std::to_string(call.age / std::chrono::seconds(1)) + " s" +
                (blocks_clients ? ", and clients wait for it" : "") +
                (is_disk_stuck_ ? "; it may be waiting for a disk" : ""),
            blocks_clients,
            blocks_clients && may_fail_liveness(blamed->identity()) && limit_.count() != 0 &&
                call.age_without_disk >= limit_,
            site.may_block && !blocks_clients};
  if (thread.logged.expired()) log_hang(*blamed, site, open.thread, hang.text);
  thread.logged = blamed;
  if (hang.fails_liveness && !std::exchange(thread.has_logged_failure, true)) {
    blamed->log().error("the node fails its liveness checks and should be restarted: " + hang.text);
  }
  return hang;
}

std::vector<std::string> HangWatch::not_ready_reasons() const {
  std::vector<std::string> reasons;
  const detail::MutexLock lock(mutex_);
  const auto first = std::ranges::find_if(hangs_, &Hang::ends_readiness);
  if (first != hangs_.end()) reasons.push_back(first->text);
  return reasons;
}

std::optional<std::string> HangWatch::liveness_failure() const {
  const detail::MutexLock lock(mutex_);
  const auto first = std::ranges::find_if(hangs_, &Hang::fails_liveness);
  return first == hangs_.end() ? std::nullopt : std::optional(first->text);
}

std::vector<support::PluginTrouble> HangWatch::troubles() const {
  const auto owners = CallOwner::all();
  std::vector<support::PluginTrouble> found;
  const detail::MutexLock lock(mutex_);
  for (const auto& owner : owners) {
    const auto hang = std::ranges::find(hangs_, owner.get(), &Hang::owner);
    if (hang == hangs_.end() && owner->faults() == 0) continue;
    found.push_back({owner->identity().plugin_id, owner->identity().name, owner->faults(),
                     hang == hangs_.end() ? "" : hang->text,
                     hang != hangs_.end() && hang->is_allowed});
  }
  return found;
}

}  // namespace kvhost::host
