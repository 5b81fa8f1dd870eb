#include "session/flight.hpp"

namespace kvhost::resp {

kvh_call Flight::call_in(uint32_t space) const {
  kvh_call raw{};
  raw.size = sizeof(raw);
  raw.session = session_.store_session();
  raw.space = space;
  raw.flags = KVH_CALL_READS_ON_FOLLOWER;
  return raw;
}

void Flight::run() {
  KVHOST_INVARIANT(waiter_, "a flight is posted although its coroutine does not wait");
  --session_.loop().in_flight;
  std::exchange(waiter_, {}).resume();
}

void Flight::end_call(int32_t code, const kvh_error* error) noexcept {
  if (code == KVH_OK || !status_.is_ok()) return;
  detail::kept(status_, [&] { status_ = detail::read_status(code, error); });
}

void Flight::on_done(void* ctx, int32_t code, const kvh_error* error) KVH_NOEXCEPT {
  auto& self = *static_cast<Flight*>(ctx);
  self.end_call(code, error);
  self.session_.loop().mailbox.post(self);
}

// The client would mistake the next reply for the missing one.
OwedReply::~OwedReply() {
  if (is_sent_) return;
  detail::swallowed([this] {
    session_.abandon();
    if (slot_) session_.complete(*slot_, {});
  });
}

void OwedReply::send() {
  if (const auto open = std::exchange(slot_, std::nullopt)) {
    session_.complete(*open, ReplyText::movable(text_));
  } else {
    session_.answer(command_, ReplyText::movable(text_));
  }
  is_sent_ = true;
}

}  // namespace kvhost::resp
