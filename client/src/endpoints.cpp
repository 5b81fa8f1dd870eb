#include "endpoints.hpp"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <string>
#include <utility>

#include "replies.hpp"
#include "waiting.hpp"

namespace kvhost::client {
namespace {

Status closed() { return {StatusCode::CONNECTION_FAILED, "the client was closed"}; }

bool is_ready(const std::shared_future<Status>& future, TimePoint deadline) {
  return future.wait_until(deadline) == std::future_status::ready;
}

}  // namespace

void Endpoints::close() {
  Channels all;
  std::shared_future<Status> connecting;
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    connecting = std::exchange(connecting_, {});
    all = std::exchange(retired_, {});
    if (current_) all.push_back(std::exchange(current_, nullptr));
  }
  // A callback may own one, too, and must not be the last to let go of it.
  for (const auto& channel : all) channel->stop();
  if (connecting.valid()) connecting.wait();
}

Result<std::shared_ptr<Channel>> Endpoints::channel(TimePoint deadline) {
  for (bool has_waited = false;; has_waited = true) {
    Channels finished;
    std::unique_lock lock(mutex_);
    if (is_closed_) return closed();
    // A new connection that has failed already reports that itself.
    if (current_ && (has_waited || (current_->is_usable() && !current_->is_failing())))
      return current_;
    finished = retire();
    if (!connecting_.valid() || is_ready(connecting_, TimePoint())) {
      connecting_ = std::async(std::launch::async, &Endpoints::connect_next, this);
    }
    const std::shared_future<Status> connecting = connecting_;
    lock.unlock();
    if (deadline != TimePoint::max() && !is_ready(connecting, deadline)) {
      std::string all;
      for (const std::string& one : options_.endpoints) all += (all.empty() ? "" : ", ") + one;
      return Status(StatusCode::CONNECTION_FAILED, all + ": timed out while connecting");
    }
    KVHOST_TRY(connecting.get());
  }
}

Result<std::shared_ptr<Channel>> Endpoints::channel_in_order(TimePoint deadline) {
  Result<std::shared_ptr<Channel>> next = channel(deadline);
  while (next && has_left_) {
    std::unique_lock lock(mutex_);
    if (left_.empty()) break;
    const std::shared_ptr<Channel> old = left_.front().lock();
    lock.unlock();
    if (old) KVHOST_TRY(old->await_asynchronous_writes(deadline));
    lock.lock();
    std::erase_if(left_, [&](const auto& one) { return one.expired() || one.lock() == old; });
    has_left_ = !left_.empty();
  }
  return next;
}

void Endpoints::leave(const std::shared_ptr<Channel>& channel) {
  Channels finished;
  const std::lock_guard lock(mutex_);
  if (current_ == channel) finished = retire();
}

Endpoints::Channels Endpoints::retire() {
  if (current_ && current_->is_usable()) {
    std::erase_if(left_, [](const auto& one) { return one.expired(); });
    left_.emplace_back(current_);
    has_left_ = true;
  }
  if (current_) retired_.push_back(std::exchange(current_, nullptr));
  // Another owner may be about to submit a request, or be a callback, which must not be the last.
  const auto first = std::partition(retired_.begin(), retired_.end(), [](const auto& channel) {
    return channel.use_count() > 1 || !channel->may_be_dropped();
  });
  Channels finished(std::make_move_iterator(first), std::make_move_iterator(retired_.end()));
  retired_.erase(first, retired_.end());
  return finished;
}

Status Endpoints::connect_next() {
  if (options_.endpoints.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT, "no endpoint was given; expected HOST:PORT");
  }
  using Clock = std::chrono::steady_clock;
  const auto end = Clock::now() + options_.total_connect_timeout;
  const std::size_t count = options_.endpoints.size();
  // The first round is quick, so that a dead endpoint does not delay those after it.
  std::vector<std::size_t> attempts(count);
  std::iota(attempts.begin(), attempts.end(), next_);
  std::vector<Status> failures(count);
  Status last;
  ClientOptions options = options_;
  for (std::size_t i = 0; i < attempts.size(); ++i) {
    const auto began = Clock::now();
    if (i >= count || count == 1) {
      const auto share = std::chrono::floor<std::chrono::milliseconds>(end - began) /
                         static_cast<int64_t>(attempts.size() - i);
      if (i >= count && share <= options_.connect_timeout) break;
      options.connect_timeout = std::max(share, options_.connect_timeout);
    }
    const std::string& endpoint = options_.endpoints[attempts[i] % count];
    next_ = attempts[i] + 1;
    auto channel = Channel::open(endpoint, options);
    last = channel.status();
    if (last.is_ok()) last = authenticate(**channel).with_context(endpoint);
    const std::lock_guard lock(mutex_);
    if (is_closed_) return closed();
    if (last.is_ok()) {
      current_ = std::move(*channel);
      return {};
    }
    failures[attempts[i] - attempts[0]] = last;
    const bool has_timed_out = !channel && Clock::now() - began >= options.connect_timeout;
    if (i < count && has_timed_out) attempts.push_back(attempts[i]);
  }
  std::string all;
  for (const Status& failure : failures) all += (all.empty() ? "" : "; ") + failure.message();
  return last.with_message(all);
}

Status Endpoints::authenticate(Channel& channel) const {
  if (options_.user.empty() && options_.secret.empty()) return {};
  // A busy node may need seconds for the hash of a password.
  const auto timeout = std::max(options_.connect_timeout, options_.request_timeout);
  const Channel::Terms terms{std::chrono::steady_clock::now() + timeout, false, true};
  return call_and_wait(
             channel, terms,
             [&](tcp::RequestEncoder& encoder, uint64_t id) {
               encoder.authenticate(id, options_.user, options_.secret);
             },
             to_text)
      .status();
}

}  // namespace kvhost::client
