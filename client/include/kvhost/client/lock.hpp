// A lease that renews itself, and a distributed lock on top of it.
//
//   auto lock = Lock::acquire(client, "jobs/report");
//   if (!lock) return lock.error();
//   while ((*lock)->is_held()) do_some_work((*lock)->fencing_version());
//
// A process can pause for longer than any TTL, so a resource that the lock protects should refuse
// a fencing version below one that it has seen. In kvhost itself, add
// require_version(lock.key(), lock.fencing_version()) to each write.
//
// Threads:   any, except that one thread releases a lock. Each lease has a thread of its own.
// Lifetime:  both borrow the Client, which must not move meanwhile.
// Errors:    those of the Client's calls.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "kvhost/client/client.hpp"

namespace kvhost::client {

class KeptLease {
 public:
  // Renews the lease now, and then three times in each TTL.
  static Result<std::unique_ptr<KeptLease>> keep(Client& client, int64_t id);
  ~KeptLease() { stop(); }
  KeptLease(const KeptLease&) = delete;
  KeptLease& operator=(const KeptLease&) = delete;

  // Stops renewing. It does not revoke the lease.
  void stop();
  int64_t id() const { return id_; }
  std::chrono::milliseconds ttl() const { return ttl_; }
  // The lease will not expire within this time. It is 0 while the renewals are overdue.
  std::chrono::milliseconds guaranteed_time() const;
  // Why the last renewal failed, or OK. KEY_ABSENT is final.
  Status last_failure() const;
  // From now on, the lease also counts as ended once this key no longer has this version.
  void guard(std::string key, uint32_t space, uint64_t version);

 private:
  KeptLease(Client& client, const LeaseInfo& lease, std::chrono::nanoseconds renewed_at);
  void run();
  Status renew();

  Client& client_;
  const int64_t id_;
  const std::chrono::milliseconds ttl_;
  std::thread thread_;

  mutable std::mutex mutex_;
  std::condition_variable stopped_;
  std::chrono::nanoseconds renewed_at_;  // when the last successful renewal was sent
  Status failure_;
  struct Guard {
    std::string key;
    uint32_t space = 0;
    uint64_t version = 0;
  } guard_;
  bool is_stopping_ = false;
};

struct LockOptions {
  std::chrono::milliseconds ttl{10'000};
  std::optional<std::chrono::milliseconds> wait{};  // none: until the lock is free
  uint32_t space = 0;
  std::string holder{};  // the value of the lock's key, for people
  // Called several times a second while waiting. If it returns true, acquire() is CANCELLED.
  std::function<bool()> is_cancelled{};
};

// Contenders write the keys NAME/LEASE, and the lowest version holds the lock. They thus get it in
// the order of their arrival, and exclude the mutex of etcd's clients too.
class Lock {
 public:
  // CONDITION_FAILED if the lock is still held after `options.wait`. While it waits, it retries
  // through failovers, and fails with KEY_ABSENT if its lease has ended meanwhile.
  static Result<std::unique_ptr<Lock>> acquire(Client& client, std::string_view name,
                                               const LockOptions& options = {});
  ~Lock();
  Lock(const Lock&) = delete;
  Lock& operator=(const Lock&) = delete;

  const std::string& key() const { return key_; }
  // It is higher than that of every earlier holder.
  uint64_t fencing_version() const { return version_; }
  const KeptLease& lease() const { return *lease_; }
  bool is_held() const { return !is_released_ && lease_->guaranteed_time().count() > 0; }
  // Revokes the lease. If that fails, the lock becomes free when the lease expires.
  Status release();

 private:
  class Queue;
  Lock(Client& client, std::unique_ptr<KeptLease> lease, std::string key);

  Client& client_;
  const std::unique_ptr<KeptLease> lease_;
  const std::string key_;
  uint64_t version_ = 0;
  std::atomic<bool> is_released_{false};
};

}  // namespace kvhost::client
