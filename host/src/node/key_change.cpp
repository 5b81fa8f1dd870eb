#include "node/key_change.hpp"

#include <algorithm>
#include <utility>

#include "node/key_census.hpp"

namespace kvhost::host {
namespace {

// The other members change their keys within this time, and send old batches until then.
constexpr std::chrono::seconds kSettlingTime{1};
// A transfer of a checkpoint or a slow follower may delay an erasure.
constexpr std::chrono::minutes kUsualErasure{2};

}  // namespace

bool KeyChange::is_unused() const {
  return !is_standalone_ && database_.last_sequence() == 0 && members_.level() < kEncryptionLevel;
}

// No batch may reach a member that lacks its key. Peers check the write key when they connect, but
// a peer that is connected already would receive batches before the next report.
bool KeyChange::may_change_alone(engine::KeyId preferred) const {
  if (is_standalone_) return true;
  if (preferred == engine::kPlaintext) return members_.level() < kEncryptionLevel;
  // Its peers would reject a member of a formed cluster until they have the key too.
  const bool is_in_plaintext_cluster =
      members_.keys().write_key() == engine::kPlaintext && database_.applied_position().index != 0;
  return is_unused() && !is_in_plaintext_cluster && !members_.keys().is_contradicted();
}

Status KeyChange::follow() {
  const engine::KeyId preferred = members_.keys().preferred();
  const engine::EncryptionState before = database_.encryption();
  members_.keys().set_stored(before);
  engine::KeyId key = preferred;
  std::string waits;
  if (preferred != before.write_key && !may_change_alone(preferred)) {
    waits = members_.key_disagreement();
    if (!waits.empty() || members_.level() < kEncryptionLevel) key = before.write_key;
  }
  // After a reload meanwhile, the checks above were about another key.
  if (preferred != members_.keys().preferred()) key = before.write_key;
  obstacle_ = waits;
  if (key == before.write_key && !is_unfinished_) return {};

  Status changed = database_.set_key(key);
  is_unfinished_ = !changed;
  const engine::EncryptionState after = database_.encryption();
  members_.keys().set_stored(after);
  if (!changed) obstacle_ = "fix the cause of this error: " + changed.message();
  if (after.write_key != key) return changed;
  if (key == before.write_key) return {};
  const std::string event = key == engine::kPlaintext
                                ? "new data is no longer encrypted"
                                : "new data is encrypted with the key " + engine::key_id_text(key);
  if (before.was_ever_used()) {
    log_.log(engine::LogLevel::kInfo, event);
  } else {
    log_.log(engine::LogLevel::kWarning, event + ", so this node can no longer return to 0.5.0");
  }
  return {};
}

void KeyChange::erase_log(StateMachine& state, uint64_t erased_through, Time now) {
  const uint64_t target = last_old_entry(database_.encryption());
  if (std::exchange(erase_target_, target) != target) {
    target_since_ = now;
    next_flush_ = now + kSettlingTime;
  }
  log_obstacle_.clear();
  if (target > erased_through && now >= next_flush_) {
    // The engine repeats a flush that has failed. The pauses grow, because a strategy may never
    // confirm.
    static_cast<void>(database_.flush());
    next_flush_ = now + std::max<Time::duration>(kSettlingTime, (now - target_since_) / 2);
  }
  if (target > erased_through && now - target_since_ > kUsualErasure) {
    log_obstacle_ =
        "the replication strategy has not erased the older entries of its log; check the members "
        "and the free space. If the strategy cannot erase its log, replace each member in turn";
  }
  state.set_erase_through(target <= state.durable_index() ? target : 0);
}

}  // namespace kvhost::host
