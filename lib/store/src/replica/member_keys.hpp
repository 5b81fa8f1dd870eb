// The encryption keys that this node and the other members prefer, write with and need.
//
// Batches and checkpoints travel encrypted. So a member begins to write with a key only when all
// members prefer it, and keeps a key for as long as any member needs it.
//
// Threads:   any.
// Format:    docs/protocols/member-reports.md
#pragma once

#include <atomic>
#include <boost/json/object.hpp>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/engine/encryption.hpp"

namespace kvhost::host {

using KeyIds = std::set<engine::KeyId>;

// Appends the remedy to an ENCRYPTION_KEY_MISSING of the engine, and returns other errors as they
// are.
Status with_key_remedy(const Status& status);

class MemberKeys {
 public:
  // `preferred` is kPlaintext, or one of `configured`.
  void configure(engine::KeyId preferred, KeyIds configured);
  void set_stored(const engine::EncryptionState& stored);
  void set_needed(KeyIds needed);
  engine::KeyId preferred() const;
  engine::KeyId write_key() const { return write_key_.load(std::memory_order_acquire); }

  // Adds nothing for a node that does not use encryption.
  void add_to_report(boost::json::object& report) const;
  // Fails with ENCRYPTION_KEY_MISSING if that node writes with a key that is not configured here,
  // and that this process has never preferred.
  Status take_report(std::string_view id, uint64_t level, const boost::json::value& report);
  void set_others(const std::vector<std::string>& ids);

  // Why the preferred key cannot become the write key yet, with the remedy. It is empty if all
  // members have recently reported the same preference.
  std::string disagreement() const;
  // Whether a member has recently reported another preference.
  bool is_contradicted() const;
  // Whether the members agree, and this node's files or batches need kEncryptionLevel.
  bool wants_level() const;
  // Why `key` must stay configured for the sake of another member, or an empty text.
  std::string other_need_of(engine::KeyId key) const;
  // Whether `key` could become the write key at any moment.
  bool is_next(engine::KeyId key) const;

 private:
  struct Report {
    int64_t heard_ms = 0;  // boot time
    uint64_t level = 0;
    engine::KeyId preferred = engine::kPlaintext;
    engine::KeyId write_key = engine::kPlaintext;
    KeyIds needed;
  };
  static std::optional<Report> parse(const boost::json::value& fields);

  std::atomic<engine::KeyId> write_key_{engine::kPlaintext};
  mutable detail::Mutex mutex_;
  engine::KeyId preferred_ KVHOST_GUARDED_BY(mutex_) = engine::kPlaintext;
  KeyIds configured_ KVHOST_GUARDED_BY(mutex_);
  // A peer may adopt one of these just as a reload withdraws it. The engine still has them.
  KeyIds once_preferred_ KVHOST_GUARDED_BY(mutex_);
  KeyIds needed_ KVHOST_GUARDED_BY(mutex_);
  bool was_ever_used_ KVHOST_GUARDED_BY(mutex_) = false;
  // A member that has not reported since this node started has no value.
  std::map<std::string, std::optional<Report>, std::less<>> others_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
