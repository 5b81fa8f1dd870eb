#include "session/sentinel_events.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "session/session.hpp"
#include "wire/glob.hpp"

namespace kvhost::resp {
namespace {

constexpr std::string_view kSwitchChannel = "+switch-master";
constexpr std::string_view kReplicaChannel = "+slave";
constexpr std::string_view kSentinelChannel = "+sentinel";
constexpr std::string_view kDownChannel = "+sdown";
constexpr std::string_view kUpChannel = "-sdown";
constexpr std::size_t kMostSubscriptions = 64;
constexpr std::size_t kMostChannelBytes = 128;

std::string master_words(const SentinelReplies& state) {
  const SentinelMember* const master = state.cluster().master();
  return master == nullptr ? "" : state.address_words(*master);
}

}  // namespace

// Clients also subscribe to events that never happen here.
bool SentinelEvents::is_event_channel(std::string_view name) {
  return name.starts_with('+') || name.starts_with('-');
}

bool SentinelEvents::is_event_pattern(std::string_view pattern) {
  return pattern.size() <= kMostChannelBytes &&
         std::ranges::any_of(std::array{kSwitchChannel, kReplicaChannel, kSentinelChannel,
                                        kDownChannel, kUpChannel},
                             [&](std::string_view name) { return glob_matches(pattern, name); });
}

void SentinelEvents::subscribe(const std::string& command, Arguments names, ReplyWriter& reply) {
  Names& own = command.starts_with('p') ? patterns_ : channels_;
  const bool adds = !command.ends_with("unsubscribe");
  const auto is_long = [](std::string_view name) { return name.size() > kMostChannelBytes; };
  if (own.size() * (adds ? 1 : 0) + names.size() > kMostSubscriptions ||
      std::ranges::any_of(names, is_long)) {
    return reply.error("ERR a connection can subscribe to at most 64 names of 128 bytes");
  }
  if (adds && !is_subscribed()) {
    const SentinelReplies state(session_);
    known_master_ = master_words(state);
    for (const SentinelMember& member : state.cluster().sentinels) {
      known_sentinels_.insert(state.address_words(member));
    }
  }
  const auto confirm = [&](const std::string* name) {
    reply.push(3);
    reply.bulk(command);
    name != nullptr ? reply.bulk(*name) : reply.null();
    reply.integer(static_cast<int64_t>(channels_.size() + patterns_.size()));
  };
  std::vector<std::string> changed(names.begin(), names.end());
  if (names.empty()) changed.assign(own.begin(), own.end());
  if (changed.empty()) confirm(nullptr);
  for (const std::string& name : changed) {
    if (adds) own.insert(name);
    if (!adds) own.erase(name);
    confirm(&name);
  }
}

void SentinelEvents::publish_changes(const SentinelReplies& state) {
  const std::string seen_before = std::exchange(seen_master_, master_words(state));
  if (seen_master_.empty()) {
    // node-redis listens to one sentinel, and asks the others after this event.
    if (!known_master_.empty() && !std::exchange(is_master_down_, true)) {
      publish(kDownChannel, "master " + state.cluster().name + " " + known_master_);
    }
    return;
  }
  // ioredis gives up for good if +switch-master arrives while it asks for the master, so a client
  // that has lost its connection gets the time between two looks to reconnect.
  if (seen_master_ != seen_before) return;
  publish_switch(state);
  for (const SentinelMember& member : state.cluster().sentinels) {
    if (!known_sentinels_.insert(state.address_words(member)).second) continue;
    publish(kSentinelChannel, state.member_words(member, "sentinel"));
  }
  publish_health(state, state.cluster().replicas(), "slave");
  publish_health(state, state.cluster().sentinels, "sentinel");
}

void SentinelEvents::publish_switch(const SentinelReplies& state) {
  const std::string& name = state.cluster().name;
  const std::string before = std::exchange(known_master_, seen_master_);
  const bool has_switched = before != known_master_;
  if (has_switched) {
    // A client that has subscribed during an election may still use the former leader.
    publish(kSwitchChannel,
            name + " " + (before.empty() ? known_master_ : before) + " " + known_master_);
    for (const SentinelMember& replica : state.cluster().replicas()) {
      publish(kReplicaChannel, state.member_words(replica, "slave"));
    }
  }
  // node-redis does not subscribe to +switch-master, so without replicas it needs this event.
  if (std::exchange(is_master_down_, false) || has_switched) {
    publish(kUpChannel, "master " + name + " " + known_master_);
  }
}

void SentinelEvents::publish_health(const SentinelReplies& state,
                                    const std::vector<SentinelMember>& members,
                                    std::string_view role) {
  for (const SentinelMember& member : members) {
    const std::string key = std::string(role) + " " + member.id;
    if (member.is_up ? down_.erase(key) != 0 : down_.insert(key).second) {
      publish(member.is_up ? kUpChannel : kDownChannel, state.member_words(member, role));
    }
  }
}

void SentinelEvents::publish(std::string_view channel, const std::string& text) {
  std::string bytes;
  ReplyWriter reply(bytes, session_.protocol());
  if (channels_.contains(channel)) {
    reply.push(3);
    for (const std::string_view word :
         {std::string_view("message"), channel, std::string_view(text)})
      reply.bulk(word);
  }
  for (const std::string& pattern : patterns_) {
    if (!glob_matches(pattern, channel)) continue;
    reply.push(4);
    for (const auto word : std::array<std::string_view, 4>{"pmessage", pattern, channel, text})
      reply.bulk(word);
  }
  if (!bytes.empty()) session_.push(bytes);
}

}  // namespace kvhost::resp
