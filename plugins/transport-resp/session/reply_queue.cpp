#include "session/reply_queue.hpp"

#include <new>
#include <utility>

#include "kvhost/assert.hpp"
#include "session/session.hpp"
#include "wire/release.hpp"

namespace kvhost::resp {

namespace {

constexpr std::size_t kKeptSlotBytes = 4 << 10;
constexpr std::size_t kKeptOutputBytes = 256 << 10;

}  // namespace

void ReplyQueue::trim() {
  slots_.trim();
  if (output_.empty() && output_.capacity() > kKeptOutputBytes) release(output_);
}

void ReplyQueue::set_mode(Mode mode) {
  if (mode == Mode::kSkip) {
    if (mode_ == Mode::kOn) skips_next_ = true;
    return;
  }
  skips_next_ = false;
  mode_ = mode;
}

bool ReplyQueue::next_is_silent() {
  if (mode_ == Mode::kOff) return true;
  return std::exchange(skips_next_, false);
}

void ReplyQueue::say(ReplyText reply) {
  if (!next_is_silent()) put_in_order(reply);
}

// Memory that cannot be had for a reply ends the connection, wherever the reply comes from.
void ReplyQueue::put(std::string& out, ReplyText reply) {
  try {
    reply.append_to(out);
  } catch (const std::bad_alloc&) {
    session_.abandon();
  }
}

void ReplyQueue::put_in_order(ReplyText reply) {
  if (slots_.empty()) return put(output_, reply);
  Slot& slot = slots_.push_back();
  slot.is_ready = true;
  put(slot.reply, reply);
  waiting_bytes_ += reply.size();
}

ReplyQueue::Slot& ReplyQueue::open() {
  Slot& slot = slots_.push_back();
  slot.is_silent = next_is_silent();
  return slot;
}

ReplyQueue::Slot& ReplyQueue::slot(uint64_t number) {
  KVHOST_ASSERT(number - first_slot_ < slots_.size() && !slots_[number - first_slot_].is_ready,
                "a command is completed twice, so its reply would answer another command");
  return slots_[number - first_slot_];
}

void ReplyQueue::append_part(uint64_t number, ReplyText part) {
  Slot& slot = slots_[number - first_slot_];
  put(slot.reply, part);
  waiting_bytes_ += part.size();
  if (number == first_slot_) pass_to_output(slot);
}

void ReplyQueue::pass_to_output(Slot& slot) {
  if (slot.reply.empty()) return;
  waiting_bytes_ -= slot.reply.size();
  if (!slot.is_silent) put(output_, ReplyText::movable(slot.reply));
  slot.reply.clear();
}

void ReplyQueue::complete(uint64_t number, ReplyText reply) {
  Slot& slot = slots_[number - first_slot_];
  slot.is_ready = true;
  if (number == first_slot_) {
    pass_to_output(slot);
    if (!slot.is_silent) put(output_, reply);
    drain_slots();
  } else {
    put(slot.reply, reply);
    waiting_bytes_ += reply.size();
  }
}

void ReplyQueue::Slot::recycle() {
  if (reply.capacity() > kKeptSlotBytes) {
    release(reply);
  } else {
    reply.clear();
  }
  words.reset();
  is_ready = is_silent = false;
}

void ReplyQueue::drain_slots() {
  while (!slots_.empty() && slots_.front().is_ready) {
    pass_to_output(slots_.front());
    slots_.pop_front();
    ++first_slot_;
  }
}

}  // namespace kvhost::resp
