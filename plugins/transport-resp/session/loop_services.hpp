// What an I/O thread offers to its sessions.
//
// Threads:   the I/O thread, but mailbox.post(): any.
// Lifetime:  outlives the sessions and everything under way.
#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/server.hpp"
#include "session/blind_writes.hpp"
#include "session/get_flight.hpp"
#include "session/mailbox.hpp"

namespace kvhost::resp {

class CommandBatch;
class Session;

class LoopServices {
 public:
  LoopServices(Server& server, std::function<void(Task&)> post)
      : server(server), mailbox(std::move(post)), writes(*this) {}

  // The session's work() and output are looked at before the thread waits again.
  void touch(Session& session);
  // Counts one command of the table's row; told to the metrics when the thread has a moment.
  void count(uint32_t command) {
    if (counts_.size() <= command) counts_.resize(server.calls.size());
    if (counts_[command]++ == 0) counted_.push_back(command);
  }
  void tell_counts();

  Server& server;
  Mailbox mailbox;
  TimerQueue timers;
  BlindWrites writes;
  GetFlights gets;
  Sandbox sandbox;
  std::unordered_map<uint64_t, CommandBatch*> hosts;  // that take guests, by key and login
  std::vector<Session*> touched;
  uint64_t now_ns = 0;
  // Everything that the store or a timer will come back for.
  std::size_t in_flight = 0;
  uint64_t write_bytes = 0;  // of all sessions' blind writes under way

 private:
  std::vector<uint64_t> counts_;
  std::vector<uint32_t> counted_;
};

}  // namespace kvhost::resp
