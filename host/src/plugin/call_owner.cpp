#include "plugin/call_owner.hpp"

#include <chrono>
#include <map>
#include <mutex>

#include "kvhost/detail/boundary.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

// A context has the owner's number above the call's.
constexpr int kCallBits = 44;
constexpr uint64_t kCallMask = (uint64_t{1} << kCallBits) - 1;
constexpr uint64_t kOwnerMask = (uint64_t{1} << (64 - kCallBits)) - 1;

struct Owners {
  std::mutex mutex;
  uint64_t last = 0;
  std::map<uint64_t, std::weak_ptr<CallOwner>> by_number;
};

// Never destroyed: a faulty plugin may call when all is over.
Owners& owners() {
  static auto* const kOwners = std::make_unique<Owners>().release();
  return *kOwners;
}

}  // namespace

std::string ComponentIdentity::describe() const {
  // A kind has the form "kvhost.filter/1".
  const std::size_t begin = kind.find('.') + 1;
  const std::string word = kind.substr(begin, kind.find('/') - begin);
  return "the " + word + " plugin " + name + " (" + plugin_id + ")";
}

CallOwner::CallOwner(::kvhost::Log log, ComponentIdentity identity)
    : log_(log), identity_(std::move(identity)) {}

std::shared_ptr<CallOwner> CallOwner::make(::kvhost::Log log, ComponentIdentity identity) {
  std::shared_ptr<CallOwner> owner(new CallOwner(log, std::move(identity)));
  Owners& all = owners();
  const std::lock_guard lock(all.mutex);
  owner->number_ = ++all.last & kOwnerMask;
  all.by_number[owner->number_] = owner;
  return owner;
}

std::vector<std::shared_ptr<CallOwner>> CallOwner::all() {
  // It is declared first, because an owner's destructor takes the lock.
  std::vector<std::shared_ptr<CallOwner>> found;
  const std::lock_guard lock(owners().mutex);
  found.reserve(owners().by_number.size());
  for (const auto& [number, weak] : owners().by_number) {
    if (auto owner = weak.lock()) found.push_back(std::move(owner));
  }
  return found;
}

std::shared_ptr<CallOwner> CallOwner::of_callee(const void* callee) {
  if (callee == nullptr) return nullptr;
  const MappedCode* const library = find_code(reinterpret_cast<uintptr_t>(callee));
  std::shared_ptr<CallOwner> newest;
  for (const auto& owner : all()) {
    if (callee == owner->self_ || callee == owner->identity_.log_table) return owner;
    if (library != nullptr && !library->is_host && library == owner->identity_.library) {
      newest = owner;
    }
  }
  return newest;
}

const kvh_faults* CallOwner::fault_table() {
  static constexpr kvh_faults kTable{
      sizeof(kvh_faults), 0, [](const void* code, kvh_bytes text) noexcept {
        detail::swallowed([&] {
          auto owner = of_callee(code);
          if (owner == nullptr) return;
          // A library can have several components, and the call in progress knows which one runs.
          const auto called = of_callee(support::WatchedCall::current_callee());
          if (called != nullptr && called->identity_.library == owner->identity_.library) {
            owner = called;
          }
          owner->tell_fault({StatusCode::PLUGIN_ERROR, std::string(detail::to_view(text))});
        });
      }};
  return &kTable;
}

CallOwner::~CallOwner() {
  Owners& all = owners();
  const std::lock_guard lock(all.mutex);
  const auto at = all.by_number.find(number_);
  if (at != all.by_number.end() && at->second.expired()) all.by_number.erase(at);
}

void* CallOwner::context_of(uint64_t call) const {
  return reinterpret_cast<void*>(number_ << kCallBits | (call & kCallMask));
}

void CallOwner::tell_late_end(void* context) noexcept {
  detail::swallowed([&] {
    std::shared_ptr<CallOwner> owner;
    {
      Owners& all = owners();
      const std::lock_guard lock(all.mutex);
      const auto at = all.by_number.find(reinterpret_cast<uint64_t>(context) >> kCallBits);
      if (at != all.by_number.end()) owner = at->second.lock();
    }
    if (owner != nullptr) owner->count_fault();
    if (owner == nullptr || owner->is_told_.exchange(true)) return;
    owner->log_.warning(
        "completed a call twice or after stopping; the completion was ignored. This is a bug in "
        "the plugin and is logged only once");
  });
}

void CallOwner::tell_fault(const Status& words) const noexcept {
  using std::chrono::steady_clock;
  count_fault();
  const int64_t now = steady_clock::now().time_since_epoch().count();
  int64_t due = next_fault_.load();
  const int64_t next = now + steady_clock::duration(std::chrono::seconds(1)).count();
  if (now < due || !next_fault_.compare_exchange_strong(due, next)) return;
  detail::swallowed([&] { log_.error("a call failed: " + words.message()); });
}

}  // namespace kvhost::host
