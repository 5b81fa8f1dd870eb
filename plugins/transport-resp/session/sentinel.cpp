#include "session/sentinel.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "command/reading.hpp"
#include "server/info_text.hpp"
#include "session/flight.hpp"
#include "session/pinned_state.hpp"
#include "session/session.hpp"
#include "wire/quoting.hpp"
#include "wire/wall_clock.hpp"

namespace kvhost::resp {
namespace {

// An election usually ends within this time.
constexpr uint64_t kMasterPatienceNs = 2'000'000'000;
constexpr uint64_t kProbeNs = 1'000'000'000;

bool asks_for_master(Arguments words) {
  return words.size() == 3 && is_word(words[0], "sentinel") &&
         (is_word(words[1], "master") || is_word(words[1], "primary"));
}

void write_info(Session& session, Arguments names, ReplyWriter& reply) {
  std::vector<std::string> sections;
  for (const std::string_view name : names) sections.push_back(lower(name));
  reply.verbatim(
      sentinel_info_text(session.server(), sections, SentinelReplies(session).info_section()));
}

}  // namespace

bool Sentinel::is_command(Arguments words) {
  const std::string name = lower(words[0].substr(0, 16));
  const Arguments names = words.subspan(1);
  if (name == "subscribe") return std::ranges::any_of(names, SentinelEvents::is_event_channel);
  if (name == "psubscribe") return std::ranges::any_of(names, SentinelEvents::is_event_pattern);
  return name == "sentinel" || name == "unsubscribe" || name == "punsubscribe";
}

bool Sentinel::is_shared_with_data_port(const Command& command) {
  constexpr std::array<std::string_view, 7> kNames = {"acl",  "auth", "client", "hello",
                                                      "ping", "quit", "reset"};
  return std::ranges::count(kNames, command.name) != 0;
}

void Sentinel::answer(Arguments words) {
  const std::string name = lower(words[0].substr(0, 16));
  const bool subscribes = name == "subscribe" || name == "psubscribe";
  if (subscribes && words.size() == 1) {
    return session_.refuse_command("ERR wrong number of arguments for '" + name + "' command",
                                   nullptr);
  }
  if (!subscribes && name != "info" && name != "role" && !is_command(words)) {
    return session_.refuse_command("ERR unknown command '" +
                                       std::string(until_nul(words[0]).substr(0, 128)) +
                                       "': this is a Sentinel port, which serves no data",
                                   nullptr);
  }
  const Store store(&session_.server().store);
  if (probe_ == Probe::kNone && !store.authorize(session_.store_session(), 0, name).is_ok()) {
    return session_.refuse_command("NOAUTH Authentication required.", nullptr);
  }
  if (store.is_sharded()) {
    return session_.refuse_command(
        "ERR a sharded node is not a sentinel; use a client for Redis Cluster", nullptr);
  }
  if (probe_ == Probe::kNone && asks_for_master(words)) probe_master();
  if (is_waiting()) return;
  std::string text;
  ReplyWriter reply(text, session_.protocol());
  if (name == "sentinel") {
    SentinelReplies(session_).answer(words, probe_ == Probe::kFailed, reply);
  } else if (name == "info") {
    write_info(session_, words.subspan(1), reply);
  } else if (name == "role") {
    reply.array(2);
    reply.bulk("sentinel");
    reply.array(1);
    reply.bulk(session_.server().sentinel.cluster()->name);
  } else {
    events_.subscribe(name, words.subspan(1), reply);
  }
  probe_ = Probe::kNone;
  if (text.starts_with('-')) session_.note_error(nullptr, text);
  session_.say(text);
}

// A client can notice the leader's death before this node does, and node-redis waits forever for
// the master that it is given. A read barrier shows that a leader was alive after the question.
Detached Sentinel::probe_master() {
  probe_ = Probe::kPending;
  session_.suspend();
  Flight flight(session_);
  PinnedState state(flight);
  co_await state.pin(steady_ns() + kProbeNs);
  probe_ = state.snapshot() != 0 ? Probe::kAnswered : Probe::kFailed;
  state.release();
  session_.resume();
}

bool Sentinel::answers_while_subscribed(Arguments words) {
  if (!is_subscribed() || session_.protocol() != 2) return false;
  const std::string name = lower(words[0].substr(0, 128));
  if (name == "quit" || name == "reset" || name.ends_with("subscribe")) return false;
  std::string text;
  ReplyWriter reply(text, 2);
  if (name == "ping" && words.size() <= 2) {
    reply.array(2);
    reply.bulk("pong");
    reply.bulk(words.size() == 2 ? words[1] : "");
  } else {
    reply.error("ERR Can't execute '" + name +
                "': a subscribed connection takes only (P)SUBSCRIBE, (P)UNSUBSCRIBE, PING, QUIT "
                "and RESET");
  }
  session_.say(text);
  return true;
}

bool Sentinel::look() {
  const bool is_enabled = session_.server().settings.is_sentinel;
  if (is_subscribed() && !is_enabled) return false;
  if (!is_subscribed() && !was_refused_ && !was_referred_) return true;
  const SentinelReplies state(session_);
  const SentinelCluster& cluster = state.cluster();
  if (is_subscribed()) {
    // Many clients subscribe again only after a long pause, and would miss the next leader. So a
    // subscription ends only if this node will never learn of that.
    if (cluster.is_expelled) return false;
    events_.publish_changes(state);
  }
  const bool has_sentinel_clients = is_enabled || cluster.has_sentinel_port;
  // A client that has connected to a replica keeps its connection.
  if (std::exchange(was_referred_, false) && has_sentinel_clients && cluster.is_replica &&
      session_.client().opened_ns < cluster.named_until_ns) {
    return false;
  }
  if (!was_refused_ || !has_sentinel_clients || cluster.master() != nullptr) {
    was_refused_ = false;
    lacks_master_since_ns_.reset();
    return true;
  }
  const uint64_t now_ns = session_.loop().now_ns;
  if (!lacks_master_since_ns_) lacks_master_since_ns_ = now_ns;
  return now_ns - *lacks_master_since_ns_ < kMasterPatienceNs;
}

}  // namespace kvhost::resp
