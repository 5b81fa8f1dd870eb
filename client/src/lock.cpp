#include "kvhost/client/lock.hpp"

#include <array>
#include <charconv>
#include <set>
#include <utility>

namespace kvhost::client {
namespace {

using LockClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kLockPoll{100};
// The queue is also read this often without an event, in case the watch has failed.
constexpr std::chrono::seconds kLockRescan{2};

std::string hexadecimal(int64_t number) {
  std::array<char, 17> digits{};
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), number, 16).ptr};
}

// Every step of a lock can be repeated, also after an unknown outcome.
bool is_transient(const Status& failure) {
  // Unlike a full disk, a full quota raises no alarm, so waiting for it would hide the cause.
  if (failure.code() == StatusCode::NO_SPACE && failure.reason() == KVH_REASON_FILTERED)
    return false;
  return failure.info().retryable || failure.code() == StatusCode::OUTCOME_UNKNOWN ||
         failure.code() == StatusCode::DEADLINE_EXCEEDED;
}

}  // namespace

// One contender's way to the head of the queue.
class Lock::Queue {
 public:
  Queue(Lock& lock, std::string prefix, const LockOptions& options)
      : lock_(lock), prefix_(std::move(prefix)), options_(options) {
    call_.space = options.space;
  }

  Status wait_for_turn() {
    while (true) {
      Status step = lock_.version_ == 0 ? enter() : find_predecessor();
      if (!step.is_ok() && !is_transient(step)) return step;
      if (step.is_ok() && !predecessor_) continue;
      const bool is_first = step.is_ok() && predecessor_ && predecessor_->empty();
      // A holder needs time to work, even if the cluster has just been unavailable.
      if (is_first && lock_.lease_->guaranteed_time() > options_.ttl / 3) return {};
      if (lock_.lease_->last_failure().code() == StatusCode::KEY_ABSENT) return lease_ended();
      if (is_late()) return step.is_ok() ? not_acquired() : step;
      KVHOST_TRY(pause(step.is_ok() && !is_first));
    }
  }

 private:
  bool is_late() const {
    return options_.wait && std::chrono::floor<std::chrono::milliseconds>(
                                LockClock::now() - started_) >= *options_.wait;
  }
  static Status lease_ended() {
    return {StatusCode::KEY_ABSENT, "the lease or the key of the lock ended while waiting for it"};
  }
  Status not_acquired() const {
    return {StatusCode::CONDITION_FAILED,
            "the lock is held; the keys with the prefix \"" + prefix_ + "\" name its contenders"};
  }

  Status enter() {
    WriteBatch batch;
    batch.require_absent(lock_.key_).put_leased(lock_.key_, options_.holder, lock_.lease_->id());
    KVHOST_TRY_ASSIGN(const WriteResult result, lock_.client_.write(batch, call_));
    // The key exists if an earlier attempt has been applied.
    lock_.version_ = result.applied ? result.version : result.failed.at(0).current_version;
    lock_.lease_->guard(lock_.key_, options_.space, lock_.version_);
    return {};
  }

  // A state that has this contender's key also has those of all earlier ones that remain.
  Status find_predecessor() {
    Range range = Range::with_prefix(prefix_);
    range.keys_only = true;
    KVHOST_TRY_ASSIGN(Cursor cursor, lock_.client_.open_cursor(range, call_));
    Entry nearest;
    bool has_own_key = false;
    for (bool has_more = true; has_more;) {
      KVHOST_TRY_ASSIGN(const std::vector<Entry> rows, cursor.next());
      has_more = !rows.empty();
      for (const Entry& row : rows) {
        // Such a key is ordinary data, or belongs to a lock with a longer name.
        if (row.key.find_first_not_of("-0123456789abcdef", prefix_.size()) != std::string::npos) {
          continue;
        }
        has_own_key = has_own_key || row.version == lock_.version_;
        if (row.version >= lock_.version_ && !earlier_keys_.contains(row.key)) continue;
        earlier_keys_.insert(row.key);
        if (row.version > nearest.version) nearest = row;
      }
    }
    predecessor_ = nearest.key;
    return has_own_key ? Status() : lease_ended();
  }

  // Returns when the queue is worth reading again.
  Status pause(bool awaits_predecessor) {
    if (awaits_predecessor && !watch_) {
      WatchOptions how;
      how.space = options_.space;
      if (std::exchange(is_first_watch_, false)) how.from = lock_.version_;
      if (!how.from) earlier_keys_.clear();
      // The queue must be read once more, because a change may precede the watch.
      if (auto opened = lock_.client_.watch(Range::with_prefix(prefix_), how)) {
        watch_.emplace(std::move(*opened));
        return {};
      }
      earlier_keys_.clear();
    }
    const auto until = LockClock::now() + kLockRescan;
    do {
      if (options_.is_cancelled && options_.is_cancelled()) {
        return {StatusCode::CANCELLED, "interrupted while waiting for the lock"};
      }
    } while (!has_moved(awaits_predecessor) && !is_late() && LockClock::now() < until);
    return {};
  }

  bool has_moved(bool awaits_predecessor) {
    if (!awaits_predecessor || !watch_) {
      std::this_thread::sleep_for(kLockPoll);
      return true;
    }
    const Result<std::vector<Event>> events = watch_->next(kLockPoll);
    if (!events) {
      watch_.reset();
      earlier_keys_.clear();
      return false;
    }
    bool is_relevant = false;
    for (const Event& event : *events) {
      if (event.type == EventType::kDeleteRange) earlier_keys_.clear();
      if (event.type == EventType::kDelete) earlier_keys_.erase(event.key);
      is_relevant =
          is_relevant || event.type == EventType::kDeleteRange || event.key == predecessor_;
    }
    return is_relevant;
  }

  Lock& lock_;
  const std::string prefix_;
  const LockOptions& options_;
  CallOptions call_;
  const LockClock::time_point started_ = LockClock::now();
  std::optional<std::string> predecessor_;  // none: not read yet; empty: this contender is first
  std::optional<Watch> watch_;
  // An etcd client may write its key again, and keeps its place until the watch shows the deletion.
  std::set<std::string> earlier_keys_;
  bool is_first_watch_ = true;
};

Lock::Lock(Client& client, std::unique_ptr<KeptLease> lease, std::string key)
    : client_(client), lease_(std::move(lease)), key_(std::move(key)) {}

Lock::~Lock() {
  detail::swallowed([this] { static_cast<void>(release()); });
}

Result<std::unique_ptr<Lock>> Lock::acquire(Client& client, std::string_view name,
                                            const LockOptions& options) {
  if (name.empty()) return Status(StatusCode::INVALID_ARGUMENT, "the name of the lock is empty");
  KVHOST_TRY_ASSIGN(const LeaseInfo granted, client.grant_lease(options.ttl));
  KVHOST_TRY_ASSIGN(auto lease, KeptLease::keep(client, granted.id));
  const std::string prefix = std::string(name) + '/';
  std::unique_ptr<Lock> lock(new Lock(client, std::move(lease), prefix + hexadecimal(granted.id)));
  KVHOST_TRY(Queue(*lock, prefix, options).wait_for_turn());
  return lock;
}

Status Lock::release() {
  if (is_released_.exchange(true)) return {};
  const Status revoked = client_.revoke_lease(lease_->id());
  lease_->stop();
  return revoked.code() == StatusCode::KEY_ABSENT ? Status() : revoked;
}

}  // namespace kvhost::client
