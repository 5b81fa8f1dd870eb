#include "request/reply_reservation.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {

bool ReplyReservation::cover_result(uint64_t bytes) {
  // A thousand pending results can arrive before the transport has counted the first.
  constexpr uint64_t kFreePendingBytes = 16 << 10;
  const uint64_t free_bytes = is_pending_ ? kFreePendingBytes : support::RequestMemory::kFreeBytes;
  const auto& memory = core_.settings.request_memory;
  if (memory == nullptr || (bytes <= free_bytes && !memory->is_exceeded())) return true;
  if (bytes > support::RequestMemory::kFreeBytes) {
    result_.emplace(memory, support::RequestMemory::Use::kConnections, bytes);
  }
  return reserve(bytes);
}

uint64_t ReplyReservation::loadable_bytes() const {
  const auto& memory = core_.settings.request_memory;
  return memory == nullptr ? UINT64_MAX : std::max(memory->limit() / 8, reserved_bytes_);
}

bool ReplyReservation::reserve(uint64_t bytes) {
  // A value that has grown a little during the wait does not lose its turn.
  if (bytes <= reserved_bytes_ + reserved_bytes_ / 4) return true;
  release();
  core_.sessions.with_client(session_,
                             [this](const SessionClient& client) { account_ = client.replies; });
  if (account_ == nullptr) return true;
  wanted_bytes_ = bytes;
  if (account_->try_reserve(bytes)) reserved_bytes_ = bytes;
  return reserved_bytes_ != 0;
}

void ReplyReservation::wait(uint64_t deadline_ns, std::function<void()> retry) {
  KVHOST_INVARIANT(account_ != nullptr && reserved_bytes_ == 0,
                   "a read waits although it has memory");
  result_.reset();
  is_waiting_ = true;
  account_->wait(wanted_bytes_, deadline_ns, [this, retry = std::move(retry)](Outcome outcome) {
    outcome_ = outcome;
    if (outcome == Outcome::kReserved) {
      reserved_bytes_ = wanted_bytes_;
      is_waiting_ = false;
    }
    detail::swallowed(retry);
  });
}

Status ReplyReservation::timeout() {
  return {StatusCode::DEADLINE_EXCEEDED,
          "the deadline passed while the read waited for memory held by unread replies; read fewer "
          "large values concurrently, or raise [engine] memory"};
}

Status ReplyReservation::check() const {
  if (outcome_ == Outcome::kReserved) return {};
  if (outcome_ == Outcome::kTimedOut) return timeout();
  if (outcome_ == Outcome::kClosed) return {StatusCode::CANCELLED, "the connection has closed"};
  return {StatusCode::OVERLOADED,
          "too many reads are waiting for memory held by unread replies; read fewer large values "
          "concurrently, or raise [engine] memory"};
}

}  // namespace kvhost::host
