#include <algorithm>
#include <iterator>
#include <thread>
#include <utility>

#include "replies.hpp"
#include "waiting.hpp"
#include "watch_impl.hpp"
#include "wire/event.hpp"

namespace kvhost::client {
namespace {

// A healthy node sends a progress mark at least every six seconds.
constexpr std::chrono::seconds kLongestSilence{15};
constexpr std::chrono::milliseconds kReconnectPause{100};

bool is_temporary(const Status& status) {
  const StatusCode code = status.code();
  return code == StatusCode::CONNECTION_FAILED || code == StatusCode::DRAINING ||
         code == StatusCode::STARTING || code == StatusCode::NO_QUORUM ||
         code == StatusCode::DEADLINE_EXCEEDED || code == StatusCode::OVERLOADED;
}

Channel::Terms movable_within(std::chrono::milliseconds timeout) {
  return {
      .deadline = std::chrono::steady_clock::now() + timeout, .at_once = true, .may_move = true};
}

Event owned_event(const EventView& view) {
  Event event{view.type,          std::string(view.key), {}, {}, view.version,
              view.expires_at_ms, view.is_last_of_batch};
  if (view.type == EventType::kPut) event.value = view.value;
  if (view.type == EventType::kDeleteRange && view.has_end) event.end = view.value;
  event.time_ms = view.time_ms;
  event.batch_version = view.batch_version;
  if (view.previous_version != 0) {
    event.previous = Entry{event.key, std::string(view.previous_value), view.previous_version,
                           view.previous_expires_at_ms};
  }
  return event;
}

}  // namespace

Watch::Watch(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Watch::Watch(Watch&&) noexcept = default;
Watch& Watch::operator=(Watch&&) noexcept = default;
Watch::~Watch() = default;

Result<std::vector<Event>> Watch::next(std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds kLongest = std::chrono::years(100);
  return impl_->next(std::chrono::steady_clock::now() + std::min(timeout, kLongest));
}

uint64_t Watch::version() const { return impl_->version(); }

Watch::Impl::~Impl() {
  detail::swallowed([this] { close(); });
}

Status Watch::Impl::open(TimePoint deadline) {
  Status failure;
  // One more attempt, because the current connection may have ended unnoticed.
  for (std::size_t attempt = 0; attempt <= endpoints_.count(); ++attempt) {
    KVHOST_TRY_ASSIGN(const auto channel, endpoints_.channel(deadline));
    Status opened = open_on(channel);
    if (!is_temporary(opened) && opened.code() != StatusCode::COMPACTED) return opened;
    failure = std::move(opened);
    if (failure.code() != StatusCode::CONNECTION_FAILED && endpoints_.count() == 1) break;
    endpoints_.leave(channel);
  }
  return failure;
}

Status Watch::Impl::open_on(std::shared_ptr<Channel> channel) {
  tcp::RangeMessage range = view_of(range_);
  if (options_.previous) {
    KVHOST_TRY(channel->require_history());
    range.flags |= KVH_RANGE_PREVIOUS;
  }
  tcp::RequestContext context;
  context.space = options_.space;
  const auto timeout = options_.timeout.value_or(endpoints_.options().request_timeout);
  KVHOST_TRY_ASSIGN(const std::string reply, call_and_wait(
                                                 *channel, movable_within(timeout),
                                                 [&](tcp::RequestEncoder& encoder, uint64_t id) {
                                                   encoder.watch_open(id, context, range, version_);
                                                 },
                                                 to_text));
  ByteReader reader(reply);
  handle_ = reader.u64("watch");
  const uint64_t start = reader.u64("start version");
  KVHOST_TRY(reader.finish("watch_open reply"));
  version_ = start;
  channel_ = std::move(channel);
  request_events();
  return {};
}

Status Watch::Impl::reopen(TimePoint deadline) {
  std::this_thread::sleep_until(std::min(next_attempt_, deadline));
  const TimePoint now = std::chrono::steady_clock::now();
  if (now < next_attempt_) return {};
  next_attempt_ = now + kReconnectPause;
  Status opened = open(deadline);
  if (is_temporary(opened) && now - *failing_since_ < options_.reconnect_timeout) return {};
  return opened;
}

void Watch::Impl::request_events() {
  const auto promise = std::make_shared<std::promise<Result<std::string>>>();
  reply_ = promise->get_future();
  channel_->submit(
      movable_within(kLongestSilence),
      [promise](const Result<tcp::Frame>& reply) { promise->set_value(to_text(reply)); },
      [this](tcp::RequestEncoder& encoder, uint64_t id) { encoder.watch_credit(id, handle_); });
}

Status Watch::Impl::take_events(const Result<std::string>& reply, std::vector<Event>& events) {
  if (!reply) return reply.error();
  failing_since_.reset();
  request_events();
  ByteReader reader(*reply);
  while (reader.left() != 0) {
    const EventView event = tcp::decode_event(reader);
    if (!reader.ok()) break;
    if (event.type != EventType::kProgress) partial_batch_.push_back(owned_event(event));
    if (!event.is_last_of_batch) continue;
    std::move(partial_batch_.begin(), partial_batch_.end(), std::back_inserter(events));
    partial_batch_.clear();
    if (event.version > version_) compacted_ends_ = 0;
    version_ = std::max(version_, event.version);
  }
  return reader.finish("watch_credit reply");
}

Result<std::vector<Event>> Watch::Impl::next(TimePoint deadline) {
  std::vector<Event> events;
  do {
    if (!channel_) {
      KVHOST_TRY(reopen(deadline));
    } else if (reply_.wait_until(deadline) == std::future_status::ready) {
      const Status taken = take_events(reply_.get(), events);
      if (taken.is_ok()) continue;
      const TimePoint now = std::chrono::steady_clock::now();
      // A watch of a future version is silent on a healthy node too.
      if (!failing_since_ || taken.code() == StatusCode::DEADLINE_EXCEEDED) failing_since_ = now;
      endpoints_.leave(channel_);
      close();
      // Another node may have a longer history, so each gets one attempt.
      const bool resumes =
          (taken.code() == StatusCode::COMPACTED && ++compacted_ends_ <= endpoints_.count()) ||
          (is_temporary(taken) && now - *failing_since_ < options_.reconnect_timeout);
      if (!resumes && events.empty()) return taken;
    }
  } while (events.empty() && std::chrono::steady_clock::now() < deadline);
  return events;
}

void Watch::Impl::close() {
  partial_batch_.clear();
  const std::shared_ptr<Channel> channel = std::exchange(channel_, nullptr);
  if (!channel) return;
  channel->submit(
      {std::chrono::steady_clock::now() + kReconnectPause, false, true},
      [](const Result<tcp::Frame>&) {},
      [this](tcp::RequestEncoder& encoder, uint64_t id) { encoder.watch_close(id, handle_); });
}

}  // namespace kvhost::client
