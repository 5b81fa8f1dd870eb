// One connection's use of the node as a Redis Sentinel: the command SENTINEL, and the subscriptions
// to a sentinel's events. These commands are not in the table, because a Redis server that is not a
// sentinel does not list SENTINEL, and clients must not conclude that there is pub/sub.
//
// Threads:   the session's.
// Lifetime:  the session creates it at the first such command, or the first refusal.
#pragma once

#include <cstdint>
#include <optional>

#include "command/command.hpp"
#include "kvhost/task.hpp"
#include "session/sentinel_events.hpp"

namespace kvhost::resp {

class Sentinel {
 public:
  // Whether the command is SENTINEL, or subscribes to or unsubscribes from its events.
  static bool is_command(Arguments words);
  // Whether a sentinel port executes the command as a data port does.
  static bool is_shared_with_data_port(const Command& command);

  explicit Sentinel(Session& session) : session_(session) {}

  bool is_subscribed() const { return events_.is_subscribed(); }
  // Answers a command for which is_command() is true, or on a sentinel port any that is not shared.
  // If is_waiting() afterwards, there is no reply yet, and the session must repeat the call before
  // it takes another command.
  void answer(Arguments words);
  bool is_waiting() const { return probe_ == Probe::kPending; }
  bool has_asked() const { return probe_ != Probe::kNone; }
  // In RESP2, a subscribed connection takes only a few other commands. Returns false for those that
  // the session executes as usual.
  bool answers_while_subscribed(Arguments words);
  // A command has failed for lack of a quorum, or has timed out.
  void note_refusal() { was_refused_ = true; }
  // A command has failed because this node does not lead.
  void note_referral() { was_referred_ = true; }
  // Publishes the changes of the cluster. Call it regularly. Returns false if the connection should
  // close, which is what makes most clients look for the master elsewhere.
  bool look();

 private:
  enum class Probe : uint8_t { kNone, kPending, kAnswered, kFailed };

  Detached probe_master();

  Session& session_;
  SentinelEvents events_{session_};
  Probe probe_ = Probe::kNone;
  bool was_refused_ = false;
  bool was_referred_ = false;
  std::optional<uint64_t> lacks_master_since_ns_;
};

}  // namespace kvhost::resp
