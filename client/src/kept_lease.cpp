#include <algorithm>
#include <ctime>
#include <utility>

#include "kvhost/client/lock.hpp"
#include "kvhost/detail/library_thread.hpp"

namespace kvhost::client {
namespace {

constexpr std::chrono::milliseconds kRenewalRetry{100};
constexpr std::chrono::milliseconds kLongestRenewalPause = std::chrono::hours(1);
constexpr std::chrono::milliseconds kLongestRenewal{5'000};

// Unlike the steady clock, it goes on while the machine is suspended, as the lease's time does.
std::chrono::nanoseconds boot_time() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace

Result<std::unique_ptr<KeptLease>> KeptLease::keep(Client& client, int64_t id) {
  const std::chrono::nanoseconds sent_at = boot_time();
  KVHOST_TRY_ASSIGN(const LeaseInfo lease, client.renew_lease(id));
  return std::unique_ptr<KeptLease>(new KeptLease(client, lease, sent_at));
}

KeptLease::KeptLease(Client& client, const LeaseInfo& lease, std::chrono::nanoseconds renewed_at)
    : client_(client), id_(lease.id), ttl_(lease.ttl_ms), renewed_at_(renewed_at) {
  thread_ = kvhost::detail::library_thread([this] { run(); });
}

void KeptLease::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  stopped_.notify_one();
  if (thread_.joinable()) thread_.join();
}

std::chrono::milliseconds KeptLease::guaranteed_time() const {
  const std::lock_guard lock(mutex_);
  const auto age = std::chrono::ceil<std::chrono::milliseconds>(boot_time() - renewed_at_);
  const bool is_over = failure_.code() == StatusCode::KEY_ABSENT || age > ttl_;
  return is_over ? std::chrono::milliseconds(0) : ttl_ - age;
}

Status KeptLease::last_failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

void KeptLease::guard(std::string key, uint32_t space, uint64_t version) {
  const std::lock_guard lock(mutex_);
  guard_ = {std::move(key), space, version};
}

Status KeptLease::renew() {
  CallOptions options;
  options.timeout = std::min(ttl_ / 3, kLongestRenewal);
  KVHOST_TRY(client_.renew_lease(id_, options).status());
  std::unique_lock lock(mutex_);
  const Guard guard = guard_;
  lock.unlock();
  if (guard.version == 0) return {};
  options.space = guard.space;
  KVHOST_TRY_ASSIGN(const std::optional<Entry> entry, client_.get(guard.key, options));
  if (entry && entry->version == guard.version) return {};
  return {StatusCode::KEY_ABSENT, "the key \"" + guard.key + "\" has been deleted or overwritten"};
}

void KeptLease::run() {
  std::unique_lock lock(mutex_);
  while (failure_.code() != StatusCode::KEY_ABSENT) {
    const auto pause = failure_.is_ok() ? std::min(ttl_ / 3, kLongestRenewalPause) : kRenewalRetry;
    if (stopped_.wait_for(lock, pause, [this] { return is_stopping_; })) return;
    lock.unlock();
    const std::chrono::nanoseconds sent_at = boot_time();
    Status renewed = renew();
    lock.lock();
    if (renewed.is_ok()) renewed_at_ = sent_at;
    failure_ = std::move(renewed);
  }
}

}  // namespace kvhost::client
