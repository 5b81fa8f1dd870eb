#include "api/watch_feed.hpp"

#include <algorithm>
#include <unordered_map>

namespace kvhost::etcd {
namespace {

constexpr uint64_t kWatchCreditBytes = 128 << 10;

// A key's first and last change in a batch.
struct KeyChanges {
  const EventView* first;
  const EventView* last;
};

// Other transports may write a key twice in a batch, but a revision has one event for each key.
std::vector<KeyChanges> changes_by_key(std::span<const EventView> batch) {
  if (batch.size() == 1) return {{batch.data(), batch.data()}};
  std::vector<KeyChanges> all;
  std::unordered_map<std::string_view, std::size_t> positions;
  for (const EventView& change : batch) {
    const auto [position, is_new] = positions.try_emplace(change.key, all.size());
    if (is_new) all.push_back({&change, &change});
    all[position->second].last = &change;
  }
  return all;
}

}  // namespace

EventFilter EventFilter::of(const pb::WatchCreateRequest& request) {
  const auto has = [&](int filter) { return std::ranges::count(request.filters(), filter) != 0; };
  return {static_cast<uint64_t>(std::max<int64_t>(request.start_revision(), 0)),
          !has(pb::WatchCreateRequest::NOPUT), !has(pb::WatchCreateRequest::NODELETE)};
}

RevisionEvents EventFilter::apply(std::span<const EventView> batch) const {
  RevisionEvents out{batch.back().batch_version};
  for (const EventView& change : batch) out.cost += change.cost();
  if (out.revision < first_revision) return out;
  for (const auto [first, last] : changes_by_key(batch)) {
    const bool is_put = last->type == EventType::kPut;
    if (!(is_put ? wants_puts : wants_deletes)) continue;
    // No revision had a key that the batch has both created and deleted.
    if (!is_put && first->type == EventType::kPut && first->facts.changes == 1 &&
        first->previous_version == 0) {
      continue;
    }
    mvccpb::Event& event = out.events.emplace_back();
    event.set_type(is_put ? mvccpb::Event::PUT : mvccpb::Event::DELETE);
    set_key_value(*event.mutable_kv(), last->key, last->value, last->facts);
    // As in etcd, a put that creates its key has no predecessor.
    if (first->previous_version == 0 || (is_put && last->facts.changes == 1)) continue;
    set_key_value(*event.mutable_prev_kv(), first->key, first->previous_value,
                  first->previous_facts);
  }
  return out;
}

WatchFeed::WatchFeed(Store store, EventFilter filter, std::function<void()> notify)
    : store_(store), filter_(filter), notify_(std::move(notify)) {}

Status WatchFeed::open(const Call& call, const KeyRange& range, uint64_t from,
                       bool wants_previous) {
  key_ = range.key;
  range_end_ = range.end;
  position_ = from;
  wants_previous_ = wants_previous;
  return open_at_position(call);
}

Status WatchFeed::open_at_position(const Call& call) {
  watch_ = std::make_unique<Watch>(store_,
                                   [this](std::span<const EventView> events) { deliver(events); });
  std::string storage;
  return watch_->open(call, {KeyRange{key_, range_end_}.to_store(storage), position_,
                             kWatchCreditBytes, wants_previous_});
}

Status WatchFeed::resume(const Call& call, uint64_t unwanted) {
  position_ = std::max(position_, unwanted);
  KVHOST_TRY(open_at_position(call));
  // The old watch may have owed a progress mark.
  watch_->request_progress();
  return {};
}

void WatchFeed::deliver(std::span<const EventView> events) {
  std::unique_lock lock(mutex_);
  for (std::size_t begin = 0, at = 0; at < events.size(); ++at) {
    const EventView& event = events[at];
    if (!event.is_last_of_batch) continue;
    if (event.type == EventType::kEnd) {
      ready_.end = event.status();
      ready_.floor = event.version;
    } else if (event.type == EventType::kBegin || event.type == EventType::kProgress) {
      ready_.revisions.push_back({event.version, event.cost()});
    } else {
      ready_.revisions.push_back(filter_.apply(events.subspan(begin, at + 1 - begin)));
    }
    begin = at + 1;
  }
  if (std::exchange(is_notified_, true)) return;
  lock.unlock();
  notify_();
}

WatchFeed::Collected WatchFeed::collect() {
  const std::lock_guard lock(mutex_);
  is_notified_ = false;
  if (!ready_.revisions.empty()) position_ = ready_.revisions.back().revision;
  return std::exchange(ready_, {});
}

}  // namespace kvhost::etcd
