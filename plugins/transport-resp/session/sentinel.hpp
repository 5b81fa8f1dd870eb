// One connection's use of the node as a Redis Sentinel: the command SENTINEL, and the subscriptions
// to a sentinel's events. These commands are not in the table, because a Redis server that is not a
// sentinel does not list SENTINEL, and clients must not conclude that there is pub/sub.
//
// Threads:   the session's.
// Lifetime:  the session creates it at the first such command, or the first refusal.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "command/command.hpp"
#include "kvhost/task.hpp"
#include "server/sentinel_view.hpp"

namespace kvhost::resp {

class Sentinel {
 public:
  // Whether the command is SENTINEL, or subscribes to or unsubscribes from its events.
  static bool is_command(Arguments words);

  explicit Sentinel(Session& session) : session_(session) {}

  bool is_subscribed() const { return !channels_.empty() || !patterns_.empty(); }
  // Answers a command for which is_command() is true. If is_waiting() afterwards, there is no reply
  // yet, and the session must repeat the call before it takes another command.
  void answer(Arguments words);
  bool is_waiting() const { return probe_ == Probe::kPending; }
  bool has_asked() const { return probe_ != Probe::kNone; }
  // In RESP2, a subscribed connection takes only a few other commands. Returns false for those that
  // the session executes as usual.
  bool answers_while_subscribed(Arguments words);
  // A command has failed for lack of a quorum, or has timed out.
  void note_refusal() { was_refused_ = true; }
  // Publishes the changes of the cluster. Call it regularly. Returns false if the connection should
  // close, which is what makes most clients look for the master elsewhere.
  bool look();

 private:
  using Names = std::set<std::string, std::less<>>;
  enum class Probe : uint8_t { kNone, kPending, kAnswered, kFailed };

  Detached probe_master();
  void describe(Arguments words, ReplyWriter& reply) const;
  void write_member(const SentinelCluster& cluster, const SentinelMember& member,
                    std::string_view role, ReplyWriter& reply) const;
  void subscribe(const std::string& command, Arguments names, ReplyWriter& reply);
  void publish_changes(const SentinelCluster& known, const SentinelMember& master);
  void publish(std::string_view channel, const std::string& text);
  Address address_of(const SentinelMember& member) const;
  std::string address_words(const SentinelMember& member) const;
  std::shared_ptr<const SentinelCluster> cluster() const;

  Session& session_;
  Names channels_;
  Names patterns_;
  std::string known_master_;  // "HOST PORT", as it was last published or at the subscription
  std::string seen_master_;   // the same at the last look()
  Names down_;                // the ids of the replicas for which +sdown was published
  Probe probe_ = Probe::kNone;
  bool was_refused_ = false;
  std::optional<uint64_t> lacks_master_since_ns_;
};

}  // namespace kvhost::resp
