// One connection's subscriptions to a sentinel's events, and the changes that it has been sent.
//
// Threads:   the session's.
// Lifetime:  it borrows the session.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "command/command.hpp"
#include "session/sentinel_replies.hpp"

namespace kvhost::resp {

class SentinelEvents {
 public:
  // Whether a subscription with this channel, or pattern, concerns a sentinel.
  static bool is_event_channel(std::string_view name);
  static bool is_event_pattern(std::string_view pattern);

  explicit SentinelEvents(Session& session) : session_(session) {}

  bool is_subscribed() const { return !channels_.empty() || !patterns_.empty(); }
  // `command` is (p)subscribe or (p)unsubscribe.
  void subscribe(const std::string& command, Arguments names, ReplyWriter& reply);
  // Publishes what has changed since the last call.
  void publish_changes(const SentinelReplies& state);

 private:
  using Names = std::set<std::string, std::less<>>;

  void publish_switch(const SentinelReplies& state);
  void publish_health(const SentinelReplies& state, const std::vector<SentinelMember>& members,
                      std::string_view role);
  void publish(std::string_view channel, const std::string& text);

  Session& session_;
  Names channels_;
  Names patterns_;
  std::string known_master_;     // "HOST PORT", as it was last published or at the subscription
  std::string seen_master_;      // the same at the last publish_changes()
  bool is_master_down_ = false;  // as it was last published
  Names known_sentinels_;        // "HOST PORT" of each that the client may know
  Names down_;                   // the roles and ids of the others for which +sdown was published
};

}  // namespace kvhost::resp
