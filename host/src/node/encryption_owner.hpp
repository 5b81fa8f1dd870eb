// Owns a node's encryption keys: it loads them, refuses to give up one that is needed, drives a
// change of the key on a thread of its own, and reports on it. A node that has never had a key has
// no such thread.
//
// States:    load(), open(), start() and stop() are called in this order. A failed start skips to
//            stop().
// Threads:   the control thread, unless a function says otherwise.
// Lifetime:  borrows its arguments. Stop it before the strategy and the engine, and destroy it
// after
//            the executor has stopped.
// Errors:    those of load_node_keys() and of the engine.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "kvhost/detail/mutex.hpp"
#include "node/key_census.hpp"
#include "node/key_change.hpp"
#include "node/membership_owner.hpp"

namespace kvhost::host {

// The keys of one configuration, which the engine has been given.
struct NodeKeys {
  std::vector<engine::KeyId> ids;
  engine::KeyId preferred = engine::kPlaintext;
};

class EncryptionOwner final : private MetricsSource {
 public:
  EncryptionOwner(NodeContext& context, StorageOwner& storage, MembershipOwner& membership)
      : context_(context), storage_(storage), membership_(membership) {}

  // Call it before the storage is opened.
  Status load();
  // Call it between the opening of the storage and the start of the strategy, so that a new
  // database receives nothing in plain text.
  Status open();
  void start();
  void stop();

  // The two steps of a reload. prepare() fails if `next` lacks a key that is still needed.
  Result<NodeKeys> prepare(const NodeSettings& next);
  // Call it when those settings are in force.
  void apply(NodeKeys keys);

  // Any thread. It does not wait for the disk.
  std::optional<support::EncryptionSummary> summary() const;

 private:
  Result<NodeKeys> load_keys(const NodeSettings& settings);
  void adopt(NodeKeys keys);
  Status check_is_not_needed(engine::KeyId key, const KeyIds& needed) const;
  uint64_t erased_through() const;
  void start_thread_if_used();
  void step();
  void count_keys();
  void look_at_kept_directories(KeyChange::Time now);
  void collect(std::vector<MetricFamily>& out) override;

  NodeContext& context_;
  StorageOwner& storage_;
  MembershipOwner& membership_;
  const std::string data_dir_ = context_.settings.data_dir;
  const std::string backup_dir_ = context_.settings.backup_dir;
  std::optional<KeyChange> change_;
  std::atomic<bool> is_in_use_{false};

  mutable detail::Mutex mutex_;
  NodeKeys keys_ KVHOST_GUARDED_BY(mutex_);
  // It lacks the fields that follow from keys_, from needed_ and from the write key.
  support::EncryptionSummary summary_ KVHOST_GUARDED_BY(mutex_);
  KeyIds needed_ KVHOST_GUARDED_BY(mutex_);
  KeyChange::Time next_kept_look_ KVHOST_GUARDED_BY(mutex_);

  // These belong to the thread.
  KeyChange::Time next_census_;
  std::string census_failure_;
  std::jthread thread_;
};

}  // namespace kvhost::host
