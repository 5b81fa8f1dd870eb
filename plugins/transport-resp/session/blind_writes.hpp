// Submits the commands that write without an earlier read, and turns their results into replies.
// Each command is one call of the store, which groups the calls of a turn and keeps their order.
//
// Threads:   the I/O thread; completions come through its mailbox.
// Lifetime:  a session must live until its slot is completed.
// Errors:    start() throws only if the write has not been submitted.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "command/command.hpp"

namespace kvhost::resp {

class LoopServices;
class Session;

class BlindWrites {
 public:
  explicit BlindWrites(LoopServices& loop);
  ~BlindWrites();
  BlindWrites(const BlindWrites&) = delete;
  BlindWrites& operator=(const BlindWrites&) = delete;

  // The reply goes to the session's slot, possibly before this returns. The operations are borrowed
  // until then.
  void start(Session& session, uint64_t slot, std::span<const kvh_op> ops, DirectReply reply);

 private:
  class Write;

  void answer(std::unique_ptr<Write> write);

  LoopServices& loop_;
  std::vector<std::unique_ptr<Write>> spare_;
  std::string reply_;
  uint64_t measured_turn_ns_ = 0;
};

}  // namespace kvhost::resp
