// When a channel advises its owner to use another node.
#include "channel.hpp"
#include "wire/reply.hpp"

namespace kvhost::client {
namespace {

// No pending request ever has this id, so the reply is dropped like a late one.
constexpr uint64_t kPingId = ~uint64_t{0};

}  // namespace

bool is_served_elsewhere(StatusCode code) {
  return code == StatusCode::STARTING || code == StatusCode::NOT_LEADER ||
         code == StatusCode::NO_QUORUM;
}

Status Channel::await_asynchronous_writes(TimePoint deadline) {
  const auto have_ended = [this] {
    return !pending_.any([](const PendingRequest& one) { return one.is_write && !one.is_awaited; });
  };
  std::unique_lock lock(mutex_);
  // A callback cannot wait for its own thread.
  const bool is_callback = std::this_thread::get_id() == thread_.get_id();
  if (is_callback ? have_ended() : room_.wait_until(lock, deadline, have_ended)) return {};
  return {StatusCode::CONNECTION_FAILED,
          "the write was not sent, because it could overtake those that wait for " + endpoint_};
}

void Channel::check_silence() {
  const std::lock_guard lock(mutex_);
  const Silence::Action action = silence_.tick(arrivals_.load(), pending_.count() != 0);
  if (action == Silence::Action::kPing) tcp::RequestEncoder(output_).ping(kPingId, {});
  if (action != Silence::Action::kGiveUp || !has_alternatives_) return;
  is_failing_ = true;
  // The callers repeat these elsewhere. The others wait, because the node may still answer.
  pending_.for_each([&](PendingRequest& one) {
    if (one.may_move) next_expiry_ = one.deadline = TimePoint();
  });
}

// A healthy node answers every request by its deadline, if only with an error. Without another
// endpoint the ping must have failed too, because a new connection loses the open snapshots.
void Channel::note_expiry(const PendingRequest& request) {
  const uint64_t arrivals = arrivals_.load();
  if (has_alternatives_ ? request.arrivals == arrivals : silence_.has_given_up(arrivals)) {
    is_failing_ = true;
  }
}

// Synchronous calls leave such a node themselves, and try the next one.
void Channel::note_refusal(const PendingRequest& request, const tcp::Frame& frame) {
  if (has_alternatives_ && !request.is_awaited &&
      is_served_elsewhere(tcp::decode_error(frame).status.code())) {
    is_failing_ = true;
  }
}

}  // namespace kvhost::client
