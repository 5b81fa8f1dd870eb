// One connection's use of the node as a Redis Sentinel: the command SENTINEL, and the subscriptions
// to a sentinel's events. These commands are not in the table, because a Redis server that is not a
// sentinel does not list SENTINEL, and clients must not conclude that there is pub/sub.
//
// Threads:   the session's.
// Lifetime:  the session creates it at the first such command.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "command/command.hpp"
#include "server/sentinel_view.hpp"

namespace kvhost::resp {

class Sentinel {
 public:
  // Whether the command is SENTINEL, or subscribes to or unsubscribes from its events.
  static bool is_command(Arguments words);

  explicit Sentinel(Session& session) : session_(session) {}

  bool is_subscribed() const { return !channels_.empty() || !patterns_.empty(); }
  // Answers a command for which is_command() is true.
  void answer(Arguments words);
  // In RESP2, a subscribed connection takes only a few other commands. Returns false for those that
  // the session executes as usual.
  bool answers_while_subscribed(Arguments words);
  // Publishes a change of the master. Call it regularly.
  void look();

 private:
  using Names = std::set<std::string, std::less<>>;

  void describe(Arguments words, ReplyWriter& reply) const;
  void write_member(const SentinelCluster& cluster, const SentinelMember& member,
                    std::string_view role, ReplyWriter& reply) const;
  void subscribe(const std::string& command, Arguments names, ReplyWriter& reply);
  void publish(std::string_view channel, const std::string& text);
  Address address_of(const SentinelMember& member) const;
  std::string address_words(const SentinelMember& member) const;
  std::shared_ptr<const SentinelCluster> cluster() const;

  Session& session_;
  Names channels_;
  Names patterns_;
  std::string known_master_;  // "HOST PORT", as it was last published or at the subscription
};

}  // namespace kvhost::resp
