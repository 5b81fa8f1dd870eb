// The state of one I/O thread. During a turn, the connections execute the commands that arrive. At
// its end, the writes of all of them go to the store together, and the replies are sent.
//
// Threads:   one; store callbacks reach it through the mailbox.
// Lifetime:  until the transport has stopped.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_set>
#include <vector>

#include "kvhost/net_connection.hpp"
#include "net/connection.hpp"
#include "session/loop_services.hpp"

namespace kvhost::resp {

class Loop final : public NetLoop, private Task {
 public:
  explicit Loop(Server& server);

  LoopServices& services() { return services_; }
  void adopt(std::shared_ptr<Connection> connection) { connections_.insert(std::move(connection)); }
  // Executes the connection's commands now, and settles it at the end of the turn.
  void serve(Connection& connection);
  // The same in the next turn.
  void serve_later(Connection& connection);

 private:
  // Makes a turn happen.
  class Nudge final : public Task {
   public:
    void run() override { is_posted = false; }
    bool is_posted = false;
  };

  uint64_t on_turn_end() override;
  bool is_busy() const override { return services_.in_flight != 0; }
  void run() override;               // the periodic check

  LoopServices services_;
  std::unordered_set<std::shared_ptr<Connection>> connections_;
  std::vector<Session*> turn_;
  std::vector<Connection*> served_;
  Nudge nudge_;
  bool is_ending_turn_ = false;
};

}  // namespace kvhost::resp
