#include "watch/watcher.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/side_records.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {

bool Watcher::concerns(const engine::Change& change) const {
  if (change.space != space || (range.end && change.key >= *range.end)) return false;
  if (change.type != engine::OpType::kDeleteRange) return change.key >= range.start;
  return !change.has_end || change.value > range.start;
}

void Watcher::add(const engine::Change& change, const PreviousValue* previous) {
  const uint64_t version = options.is_tracked ? change.batch_version : change.version;
  if (version <= position || !concerns(change)) return;
  std::string_view key = change.key;
  std::string_view value = change.value;
  uint32_t type = change.type == engine::OpType::kPut ? KVH_OP_PUT : KVH_OP_DELETE;
  uint32_t flags = 0;
  if (change.type == engine::OpType::kDeleteRange) {
    type = KVH_OP_DELETE_RANGE;
    key = std::max<std::string_view>(key, range.start);
    if (range.end && (!change.has_end || *range.end < value)) value = *range.end;
    flags = change.has_end || range.end ? 0 : KVH_EVENT_TO_END;
  }
  if (std::exchange(last_batch_version_, change.batch_version) == change.batch_version &&
      has_events()) {
    events_.back().flags |= KVH_EVENT_MORE;
  }
  events_.push_back({sizeof(kvh_watch_event), type, detail::to_bytes(key), detail::to_bytes(value),
                     change.version, change.expires_at_ms, flags, KVH_OK,
                     options.wants_times ? change.time_ms : 0, change.batch_version, 0, 0,
                     kvh_bytes{}});
  cost_ += KVH_EVENT_COST + key.size() + value.size();
  kvh_watch_event& event = events_.back();
  if (options.is_tracked) {
    if (type == KVH_OP_PUT) event.facts = engine::key_facts(change.version, change.facts);
    event.facts.revision = change.batch_version;
    if (previous != nullptr) event.previous_facts = previous->facts;
  }
  if (previous == nullptr || !previous->record.found()) return;
  event.previous_version = previous->record.version;
  event.previous_expires_at_ms = previous->record.expires_at_ms;
  event.previous_value = detail::to_bytes(previous->record.value.view());
  cost_ += event.previous_value.size;
}

void Watcher::add_mark(uint32_t type, uint64_t version, const Status& status) {
  const kvh_bytes text = status.is_ok() ? kvh_bytes{} : detail::to_bytes(status.message());
  events_.push_back({sizeof(kvh_watch_event), type, kvh_bytes{}, text, version, 0, 0,
                     static_cast<int32_t>(status.code()), 0, 0, 0, 0, kvh_bytes{}});
  cost_ += KVH_EVENT_COST + text.size;
}

void Watcher::drop_events() {
  constexpr std::size_t kKeptEvents = 256;
  if (events_.capacity() > kKeptEvents) std::vector<kvh_watch_event>().swap(events_);
  events_.clear();
  cost_ = 0;
}

int32_t Watcher::deliver() {
  KVHOST_INVARIANT(!events_.empty(), "a watcher is given an empty delivery");
  int32_t code = KVH_OK;
  credit -= static_cast<int64_t>(cost_);
  if (const std::lock_guard lock(sink_mutex_); !is_closed_) {
    code = support::call_watched(support::kStoreCompletion, sink_, events_.data(), events_.size(),
                                 sizeof(kvh_watch_event));
  }
  if (code == KVH_OK) reported_version = events_.back().version;
  drop_events();
  return code;
}

void Watcher::close() {
  const std::lock_guard lock(sink_mutex_);
  is_closed_ = true;
}

}  // namespace kvhost::host
