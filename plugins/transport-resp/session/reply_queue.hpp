// Puts the replies of one connection into the order of its commands. A command in flight has a
// numbered slot, and the replies behind it wait until it is completed.
//
// Threads:   the session's loop.
// Lifetime:  a member of its session. A Slot reference is valid until the next change.
// Errors:    if memory for a reply runs out, the session is abandoned.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "command/command.hpp"
#include "kvhost/detail/conflicts.hpp"
#include "kvhost/detail/slot_ring.hpp"
#include "session/reply_text.hpp"

namespace kvhost::resp {

class Session;
using detail::Touch;

class ReplyQueue {
 public:
  enum class Mode : uint8_t { kOn, kOff, kSkip };
  struct Slot {
    std::string reply;
    const Command* command = nullptr;
    uint64_t started_ns = 0;
    uint64_t write_bytes = 0;                         // of a blind write in flight
    std::unique_ptr<std::vector<std::string>> words;  // for SLOWLOG
    Touch touch;
    bool is_ready = false;
    bool is_silent = false;

    void recycle();
  };

  explicit ReplyQueue(Session& session) : session_(session) {}

  std::string& output() { return output_; }
  // Bytes that were taken from output() and are not sent.
  void set_unsent(std::size_t bytes) { unsent_bytes_ = bytes; }
  // Of replies whose turn has come, and that the client has not taken.
  std::size_t ready_bytes() const { return output_.size() + unsent_bytes_; }
  // Of replies that wait for earlier ones.
  std::size_t waiting_bytes() const { return waiting_bytes_; }
  void trim();

  void set_mode(Mode mode);
  bool silences_next() const { return mode_ != Mode::kOn || skips_next_; }
  // The reply of the next command, unless CLIENT REPLY has silenced it.
  void say(ReplyText reply);
  void put_in_order(ReplyText reply);
  // Text that is no reply to a command.
  void push(std::string_view bytes) { put(output_, bytes); }

  std::size_t size() const { return slots_.size(); }
  uint64_t first() const { return first_slot_; }
  uint64_t last() const { return first_slot_ + slots_.size() - 1; }
  // The new slot is last().
  Slot& open();
  Slot& slot(uint64_t number);
  void append_part(uint64_t number, ReplyText part);
  void complete(uint64_t number, ReplyText reply);

 private:
  bool next_is_silent();
  void put(std::string& out, ReplyText reply);
  void pass_to_output(Slot& slot);
  void drain_slots();

  Session& session_;
  std::string output_;
  detail::SlotRing<Slot> slots_;
  uint64_t first_slot_ = 0;
  std::size_t unsent_bytes_ = 0;
  std::size_t waiting_bytes_ = 0;
  Mode mode_ = Mode::kOn;
  bool skips_next_ = false;
};

}  // namespace kvhost::resp
