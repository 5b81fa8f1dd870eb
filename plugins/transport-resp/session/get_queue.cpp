#include "session/get_queue.hpp"

#include <algorithm>
#include <utility>

#include "session/get_flight.hpp"
#include "session/session.hpp"
#include "wire/release.hpp"

namespace kvhost::resp {

namespace {

// GETs that are read together: so many, and about so many bytes of replies.
constexpr std::size_t kMaxGets = 64;
constexpr std::size_t kJoinedBytes = 64 << 10;

}  // namespace

void GetQueue::add(std::string_view key) {
  gets_.push_back(key);
  if (gets_.size() >= max_gets_) start_flight();
}

void GetQueue::trim() {
  release(gets_);
  release(reading_);
}

void GetQueue::start_flight() {
  reading_.swap(gets_);
  gets_.clear();
  GetFlight::start(session_, reading_);
}

void GetQueue::gets_were_read(std::size_t asked, std::size_t told, std::size_t bytes) {
  // As many as make a reply of some size: large values are read one by one.
  const std::size_t fitting = told == 0 ? 1 : kJoinedBytes / (bytes / told + 1);
  const std::size_t next = asked < max_gets_ ? max_gets_ : 2 * max_gets_;
  max_gets_ = std::clamp<std::size_t>(fitting, 1, std::min(next, kMaxGets));
}

// One whose turn it is not is gone on with when the command before it ends.
bool GetQueue::may_go_on() const {
  return std::any_of(stalled_.begin(), stalled_.end(), [this](const GetFlight* flight) {
    return session_.is_abandoned() || flight->may_go_on();
  });
}

void GetQueue::go_on_with_stalled() {
  for (GetFlight* const flight : std::exchange(stalled_, {})) flight->go_on();
}

// A few small values between large ones do not make the next ones small.
void GetQueue::read_ended(std::size_t bytes) {
  --reads_;
  read_bytes_ = std::max(bytes, read_bytes_ - read_bytes_ / 8);
}

}  // namespace kvhost::resp
