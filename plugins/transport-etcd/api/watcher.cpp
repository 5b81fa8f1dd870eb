#include "api/watcher.hpp"

#include <algorithm>

namespace kvhost::etcd {
namespace {

// After a leap of this size, the mark that compacts it may not have been written yet.
constexpr uint64_t kLeastSkippedRevisions = 100'000;
// A response ends with the revision that reaches this size.
constexpr uint64_t kWatchResponseBytes = 256 << 10;

}  // namespace

Watcher::Watcher(Rpc& rpc, int64_t id, const pb::WatchCreateRequest& request,
                 uint64_t& queued_bytes, std::function<void()> notify)
    : rpc_(rpc),
      id_(id),
      first_revision_(EventFilter::of(request).first_revision),
      wants_fragments_(request.fragment()),
      wants_progress_(request.progress_notify()),
      stream_bytes_(queued_bytes),
      feed_(rpc.store(), EventFilter::of(request), std::move(notify)) {
  rpc_.environment().watches.add(1);
}

Watcher::~Watcher() {
  for (const RevisionEvents& queued : queue_) stream_bytes_ -= queued.cost;
  rpc_.environment().watches.add(-1);
}

// A watch that starts in the future begins now, and its filter drops the earlier revisions.
Status Watcher::open(const KeyRange& range, bool wants_previous, uint64_t now) {
  const uint64_t from = first_revision_ == 0 ? now : std::min(first_revision_ - 1, now);
  is_ahead_ = !can_report(now);
  Status opened = feed_.open(rpc_.call(), range, from, wants_previous);
  if (opened.code() != StatusCode::COMPACTED) return opened;
  // Clients expect such a watch to be created, and then cancelled.
  end_ = opened;
  return {};
}

void Watcher::collect() {
  WatchFeed::Collected collected = feed_.collect();
  if (!end_.is_ok()) return;
  for (RevisionEvents& one : collected.revisions) {
    // A move from etcd skips over the revisions at which its clients wait, and then compacts them.
    if (is_ahead_ && one.revision >= first_revision_) {
      if (rpc_.tracking().tracked_from(rpc_.environment().options.space) > first_revision_) {
        end_ = {StatusCode::COMPACTED, "the revision was skipped"};
        return;
      }
      is_ahead_ = one.events.empty() && one.revision - first_revision_ > kLeastSkippedRevisions;
    }
    KVHOST_INVARIANT(one.revision >= received_, "a watch's revisions go backwards");
    received_ = one.revision;
    stream_bytes_ += queue_.emplace_back(std::move(one)).cost;
  }
  if (collected.end.is_ok()) return;
  end_ = std::move(collected.end);
  floor_ = collected.floor;
}

// A checkpoint replaces the history, of which a watch that starts later needs nothing.
bool Watcher::is_resumable() const {
  return can_resume(end_) || (is_ahead_ && floor_ > received_ && floor_ < first_revision_ &&
                              end_.code() == StatusCode::COMPACTED);
}

void Watcher::resume() {
  const uint64_t now = rpc_.tracking().last_revision();
  floor_ = 0;
  end_ = feed_.resume(rpc_.call(), is_ahead_ ? std::min(first_revision_ - 1, now) : 0);
}

pb::WatchResponse Watcher::make_response(uint64_t revision) const {
  pb::WatchResponse response;
  rpc_.fill_header(*response.mutable_header(), revision);
  response.set_watch_id(id_);
  return response;
}

Status Watcher::write_end() {
  pb::WatchResponse response = make_response(rpc_.tracking().last_revision());
  response.set_canceled(true);
  if (end_.code() == StatusCode::COMPACTED) {
    const uint64_t mark = rpc_.tracking().tracked_from(rpc_.environment().options.space);
    response.set_compact_revision(static_cast<int64_t>(std::max(mark, floor_ + 1)));
  } else {
    response.set_cancel_reason(cancel_reason_of(end_));
  }
  return rpc_.send(response);
}

Status Watcher::write(uint64_t up_to) {
  pb::WatchResponse response = make_response(0);
  uint64_t cost = 0;
  uint64_t revision = 0;
  for (; can_write(up_to) && cost < kWatchResponseBytes; queue_.pop_front()) {
    RevisionEvents& next = queue_.front();
    for (mvccpb::Event& event : next.events) *response.add_events() = std::move(event);
    cost += next.cost;
    stream_bytes_ -= next.cost;
    revision = next.revision;
  }
  feed_.watch().add_credit(cost);
  rpc_.fill_header(*response.mutable_header(), revision);
  if (response.events().empty() && !(owes_progress_ && can_report(revision))) return {};
  owes_progress_ = false;
  is_idle_ = is_idle_ && response.events().empty();
  return wants_fragments_ ? write_fragments(response) : rpc_.send(response);
}

Status Watcher::write_fragments(pb::WatchResponse& whole) {
  pb::WatchResponse fragment = make_response(static_cast<uint64_t>(whole.header().revision()));
  const std::size_t empty_bytes = fragment.ByteSizeLong();
  std::size_t bytes = empty_bytes;
  for (mvccpb::Event& event : *whole.mutable_events()) {
    constexpr std::size_t kFieldBytes = 8;
    const std::size_t event_bytes = kFieldBytes + event.ByteSizeLong();
    if (bytes != empty_bytes &&
        bytes + event_bytes >= rpc_.environment().options.max_request_bytes) {
      fragment.set_fragment(true);
      KVHOST_TRY(rpc_.send(fragment));
      fragment.clear_events();
      bytes = empty_bytes;
    }
    *fragment.add_events() = std::move(event);
    bytes += event_bytes;
  }
  fragment.set_fragment(false);
  return rpc_.send(fragment);
}

void Watcher::seek(uint64_t revision) {
  if (received_ < revision) feed_.watch().request_progress();
}

void Watcher::tick(uint64_t now) {
  if (!wants_progress_ || !std::exchange(is_idle_, true)) return;
  owes_progress_ = true;
  // The next mark becomes the notification. If the watch is up to date, it has that mark already.
  if (received_ >= now && queue_.empty()) queue_.push_back({received_});
  seek(now);
}

}  // namespace kvhost::etcd
