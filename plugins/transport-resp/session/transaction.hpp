// MULTI, EXEC, DISCARD and WATCH: the commands that a client has queued, and the keys it watches.
//
// Threads:   the session's loop.
// Lifetime:  a member of its session. EXEC hands everything over to a KeyFlight.
// Errors:    the replies have them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "command/command.hpp"
#include "server/key_arrivals.hpp"

namespace kvhost::resp {

class Session;

class Transaction {
 public:
  struct Watched {
    uint64_t version = 0;          // 0: absent
    KeyArrivals::Watch arrival{};  // of a key that was absent
  };
  using WatchedKeys = std::map<std::pair<uint32_t, std::string>, Watched>;  // by database and key

  explicit Transaction(Session& session) : session_(session) {}

  // Between MULTI and its end.
  bool is_open() const { return in_multi_; }
  std::size_t bytes() const { return queued_bytes_; }
  bool needs_memory(const Command& command) const;

  // Executes a command of Way::kTransaction.
  void run(const Command& command, Arguments words);
  void queue(const Command& command, Arguments words);
  void watch(uint32_t space, std::string key, Watched watched);
  // A command was refused, so an open transaction must not execute.
  void note_refusal() { is_multi_broken_ = in_multi_; }
  void end();

 private:
  struct Queued {
    const Command* command = nullptr;
    std::vector<std::string> words;
  };

  void exec(const Command& command);

  Session& session_;
  bool in_multi_ = false;
  bool is_multi_broken_ = false;
  std::size_t queued_bytes_ = 0;  // of watched keys, too
  std::size_t queued_keys_ = 0;   // each as often as it is named
  std::vector<Queued> queued_;
  WatchedKeys watched_;
};

}  // namespace kvhost::resp
