// The frames that wait for one connection, and the order in which they leave.
//
// A large message can occupy a slow link for longer than a heartbeat or a read can wait. Frames
// that do not fit into one write therefore go to the *backlog*, which leaves in pieces. Each piece
// is a frame of its own, so that small urgent messages can pass between two pieces. All other
// messages keep their order. A peer that does not accept pieces gets the backlog as plain bytes,
// and nothing overtakes it.
//
// Threads:   one.
// Lifetime:  shares large batches with the log instead of copying them.
// Format:    docs/protocols/replication.md, "Frames".
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>

#include "protocol/messages.hpp"
#include "wire/splicing_writer.hpp"

namespace kvhost::leader_follower {

class Outbox {
 public:
  // With its frame's head and a few urgent messages, a piece fits into one of Asio's 64 KiB writes.
  static constexpr std::size_t kPieceBytes = 63 << 10;

  // Requires an empty backlog.
  void use_pieces();
  void add(const Message& message);
  // Adds a frame of the handshake or a ping, which is urgent.
  void add_frame(uint8_t type, std::string_view payload);

  // Returns the bytes for the next write. They stay valid until end_write().
  std::string_view begin_write();
  void end_write();
  bool is_writing() const { return !writing_.empty(); }

  // Includes the write in progress.
  uint64_t bytes() const { return writing_.size() + front_.size() + backlog_bytes_; }
  uint64_t largest_slice_bytes() const { return largest_slice_bytes_; }

 private:
  // Decides where the frame belongs that has just been appended to `front_` at `start`.
  void place(std::size_t start, std::span<Splice> splices, bool is_urgent);
  void add_to_backlog(Slice slice);
  void take_from_backlog();

  bool uses_pieces_ = false;
  std::string writing_;
  std::string front_;  // whole frames that leave before the rest of the backlog
  std::deque<Slice> backlog_;
  uint64_t backlog_bytes_ = 0;
  uint64_t largest_slice_bytes_ = 0;
};

}  // namespace kvhost::leader_follower
