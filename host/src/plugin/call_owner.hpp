// The host's record of one component's conduct: its faults, and whether a call into it hangs. It
// also owns the calls that the plugin has to complete (open_calls.hpp).
//
// Threads:   any.
// Lifetime:  a report that arrives after the owner is gone is dropped.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "crash/code_map.hpp"
#include "kvhost/context.hpp"
#include "kvhost/status.hpp"

namespace kvhost::host {

struct ComponentIdentity {
  std::string plugin_id{};
  std::string name{};
  std::string kind{};
  const MappedCode* library = nullptr;
  const void* log_table = nullptr;

  // "the filter quota (org.kvhost.quota)"
  std::string describe() const;
};

class CallOwner {
 public:
  // `log` is the component's own: its lines carry the component's name.
  static std::shared_ptr<CallOwner> make(::kvhost::Log log = {}, ComponentIdentity identity = {});
  // In the order of their creation.
  static std::vector<std::shared_ptr<CallOwner>> all();
  // The owner that the callee of a WatchedCall stands for, or null if it is the host's own code. A
  // function's address stands for the newest component of its library.
  static std::shared_ptr<CallOwner> of_callee(const void* callee);
  // The service kvhost.faults/1.
  static const kvh_faults* fault_table();
  ~CallOwner();
  CallOwner(const CallOwner&) = delete;
  CallOwner& operator=(const CallOwner&) = delete;

  // What the plugin is given for the context of call number `call`.
  void* context_of(uint64_t call) const;
  // A plugin ended the call of `context`, which is over: says so in the component's log, the first
  // time.
  static void tell_late_end(void* context) noexcept;
  // Counts a fault and logs its message, at most one in a second.
  void tell_fault(const Status& words) const noexcept;
  // For a fault that the caller logs.
  void count_fault() const noexcept { ++faults_; }

  const ComponentIdentity& identity() const { return identity_; }
  const ::kvhost::Log& log() const { return log_; }
  uint64_t faults() const { return faults_; }
  void set_instance(const void* self) { self_ = self; }

  // How long a call into the component has been running. A further call might wait for the same
  // lock, so the host leaves out those that it can spare.
  enum class Delay : uint8_t { kNone, kSlow, kHung };
  Delay delay() const { return delay_; }
  void set_delay(Delay delay) { delay_ = delay; }

 private:
  CallOwner(::kvhost::Log log, ComponentIdentity identity);

  const ::kvhost::Log log_;
  const ComponentIdentity identity_;
  uint64_t number_ = 0;
  std::atomic<const void*> self_{nullptr};
  std::atomic<bool> is_told_{false};
  std::atomic<Delay> delay_{Delay::kNone};
  mutable std::atomic<uint64_t> faults_{0};
  mutable std::atomic<int64_t> next_fault_{0};  // by steady_clock
};

}  // namespace kvhost::host
