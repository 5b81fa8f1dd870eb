#include "session/sentinel.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "command/reading.hpp"
#include "session/flight.hpp"
#include "session/pinned_state.hpp"
#include "session/session.hpp"
#include "wire/glob.hpp"
#include "wire/quoting.hpp"
#include "wire/wall_clock.hpp"

namespace kvhost::resp {
namespace {

constexpr std::string_view kSwitchChannel = "+switch-master";
constexpr std::string_view kReplicaChannel = "+slave";
constexpr std::string_view kDownChannel = "+sdown";
constexpr std::string_view kUpChannel = "-sdown";
// An election usually ends within this time.
constexpr uint64_t kMasterPatienceNs = 2'000'000'000;
constexpr uint64_t kProbeNs = 1'000'000'000;
constexpr std::size_t kMostSubscriptions = 64;
constexpr std::size_t kMostChannelBytes = 128;

// Clients also subscribe to events that never happen here.
bool is_event_channel(std::string_view name) {
  return name.starts_with('+') || name.starts_with('-');
}

bool is_event_pattern(std::string_view pattern) {
  return pattern.size() <= kMostChannelBytes &&
         std::ranges::any_of(std::array{kSwitchChannel, kReplicaChannel, kDownChannel, kUpChannel},
                             [&](std::string_view name) { return glob_matches(pattern, name); });
}

bool asks_for_master(Arguments words) {
  return words.size() == 3 && is_word(words[0], "sentinel") &&
         (is_word(words[1], "master") || is_word(words[1], "primary"));
}

}  // namespace

bool Sentinel::is_command(Arguments words) {
  const std::string name = lower(words[0].substr(0, 16));
  if (name == "subscribe") return std::ranges::any_of(words.subspan(1), is_event_channel);
  if (name == "psubscribe") return std::ranges::any_of(words.subspan(1), is_event_pattern);
  return name == "sentinel" || name == "unsubscribe" || name == "punsubscribe";
}

void Sentinel::answer(Arguments words) {
  const std::string name = lower(words[0]);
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
  name == "sentinel" ? describe(words, reply) : subscribe(name, words.subspan(1), reply);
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

void Sentinel::describe(Arguments words, ReplyWriter& reply) const {
  const auto known = cluster();
  const SentinelMember* const master = known->master();
  const std::string question = words.size() > 1 ? lower(words[1].substr(0, 128)) : "";
  const auto is = [&](std::string_view name, std::string_view alias) {
    return (question == name || question == alias) && words.size() == (name == "masters" ? 2 : 3);
  };
  const bool is_named = words.size() == 3 && words[2] == known->name;
  if (is("get-master-addr-by-name", "get-primary-addr-by-name")) {
    if (!is_named || !known->last_leader) return reply.null_array();
    reply.array(2);
    reply.bulk(address_of(*known->last_leader).host);
    return reply.bulk(std::to_string(known->last_leader->address.port));
  }
  const bool lists_masters = is("masters", "primaries");
  const bool lists_sentinels = is("sentinels", "sentinels");
  if (!lists_masters && !lists_sentinels && !is("master", "primary") && !is("replicas", "slaves")) {
    return reply.error(
        "ERR this sentinel answers only MASTERS, and MASTER, REPLICAS, SENTINELS or "
        "GET-MASTER-ADDR-BY-NAME with a name; use `kvctl cluster` to change the cluster");
  }
  if (!lists_masters && !is_named) {
    return reply.error("ERR No such master with that name; the master is named " + known->name);
  }
  if (lists_masters || is("master", "primary")) {
    // To ask the next member, node-redis needs an error, and redis-py an entry that is down.
    if (!lists_masters && (master == nullptr || probe_ == Probe::kFailed)) {
      return reply.error("MASTERDOWN this member knows no leader with a quorum; ask another one");
    }
    if (lists_masters) reply.array(1);
    SentinelMember shown = master != nullptr ? *master : known->members.front();
    shown.is_up = master != nullptr;
    return write_member(*known, shown, "master", reply);
  }
  const SentinelMember* const left_out = lists_sentinels ? known->members.data() : master;
  reply.array(known->members.size() - (left_out == nullptr ? 0 : 1));
  for (const SentinelMember& member : known->members) {
    if (&member == left_out) continue;
    write_member(*known, member, lists_sentinels ? "sentinel" : "slave", reply);
  }
}

void Sentinel::write_member(const SentinelCluster& cluster, const SentinelMember& member,
                            std::string_view role, ReplyWriter& reply) const {
  const Address address = address_of(member);
  std::vector<std::pair<std::string_view, std::string>> fields = {
      {"name", role == "master" ? cluster.name : address.to_string()},
      {"ip", address.host},
      {"port", std::to_string(address.port)},
      {"runid", member.id},
      {"flags", (member.is_up ? "" : "s_down,") + std::string(role) +
                    (member.is_up ? "" : ",disconnected")}};
  const SentinelMember* const master = cluster.master();
  if (role != "sentinel") fields.emplace_back("role-reported", role);
  if (role == "master") {
    const std::string others = std::to_string(cluster.members.size() - 1);
    const auto voters = std::ranges::count_if(cluster.members, &SentinelMember::is_voter);
    fields.insert(fields.end(), {{"config-epoch", std::to_string(cluster.term)},
                                 {"num-slaves", others},
                                 {"num-other-sentinels", others},
                                 {"quorum", std::to_string(voters / 2 + 1)}});
  } else if (role == "slave") {
    fields.insert(fields.end(),
                  {{"master-link-status", master != nullptr && member.is_up ? "ok" : "err"},
                   {"master-host", master != nullptr ? address_of(*master).host : "?"},
                   {"master-port", std::to_string(master != nullptr ? master->address.port : 0)},
                   {"slave-priority", member.is_voter ? "100" : "0"}});
  }
  reply.map(fields.size());
  for (const auto& [field, value] : fields) {
    reply.bulk(field);
    reply.bulk(value);
  }
}

void Sentinel::subscribe(const std::string& command, Arguments names, ReplyWriter& reply) {
  Names& own = command.starts_with('p') ? patterns_ : channels_;
  const bool adds = !command.ends_with("unsubscribe");
  const auto is_long = [](std::string_view name) { return name.size() > kMostChannelBytes; };
  if (own.size() * (adds ? 1 : 0) + names.size() > kMostSubscriptions ||
      std::ranges::any_of(names, is_long)) {
    return reply.error("ERR a connection can subscribe to at most 64 names of 128 bytes");
  }
  if (adds && !is_subscribed()) {
    const auto known = cluster();
    known_master_ = known->master() == nullptr ? "" : address_words(*known->master());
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

bool Sentinel::look() {
  if (!session_.server().settings.is_sentinel) {
    was_refused_ = false;
    lacks_master_since_ns_.reset();
    return !is_subscribed();
  }
  if (!is_subscribed() && !was_refused_) return true;
  const auto known = cluster();
  const SentinelMember* const master = known->master();
  const std::string seen_before =
      std::exchange(seen_master_, master == nullptr ? "" : address_words(*master));
  if (master == nullptr) {
    const uint64_t now_ns = session_.loop().now_ns;
    if (!lacks_master_since_ns_) lacks_master_since_ns_ = now_ns;
    return now_ns - *lacks_master_since_ns_ < kMasterPatienceNs;
  }
  was_refused_ = false;
  lacks_master_since_ns_.reset();
  // ioredis gives up for good if +switch-master arrives while it asks for the master, so a client
  // that has lost its connection gets the time between two looks to reconnect.
  if (seen_master_ == seen_before) publish_changes(*known, *master);
  return true;
}

void Sentinel::publish_changes(const SentinelCluster& known, const SentinelMember& master) {
  const std::string next = address_words(master);
  const std::string before = std::exchange(known_master_, next);
  // A client that has subscribed during an election may still use the former leader.
  if (before != next) {
    publish(kSwitchChannel, known.name + " " + (before.empty() ? next : before) + " " + next);
  }
  for (const SentinelMember& member : known.members) {
    if (&member == &master) continue;
    const std::string replica = "slave " + address_of(member).to_string() + " " +
                                address_words(member) + " @ " + known.name + " " + next;
    // The client node-redis notices a failover only by this event.
    if (before != next) publish(kReplicaChannel, replica);
    if (!member.is_up && down_.insert(member.id).second) publish(kDownChannel, replica);
    if (member.is_up && down_.erase(member.id) != 0) publish(kUpChannel, replica);
  }
}

void Sentinel::publish(std::string_view channel, const std::string& text) {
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

Address Sentinel::address_of(const SentinelMember& member) const {
  if (!member.address.host.empty()) return member.address;
  return {Address::parse(session_.client().local_address).value_or(Address()).host,
          member.address.port};
}

std::string Sentinel::address_words(const SentinelMember& member) const {
  return address_of(member).host + " " + std::to_string(member.address.port);
}

std::shared_ptr<const SentinelCluster> Sentinel::cluster() const {
  return session_.server().sentinel.cluster(session_.loop().now_ns);
}

}  // namespace kvhost::resp
