// CONFIG GET, SET and RESETSTAT: the settings that clients and test suites ask for.
#include <algorithm>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "command/reading.hpp"
#include "session/session.hpp"
#include "session/session_handlers.hpp"
#include "wire/glob.hpp"

namespace kvhost::resp {

namespace {

// A number with a unit of memory: "64mb", "1gb", "100".
std::optional<uint64_t> parse_memory(std::string_view text) {
  std::size_t digits = 0;
  while (digits < text.size() && text[digits] >= '0' && text[digits] <= '9') ++digits;
  const auto number = parse_unsigned(text.substr(0, digits));
  if (!number) return std::nullopt;
  const std::string unit = lower(text.substr(digits));
  static const std::map<std::string, uint64_t> units = {
      {"", 1},          {"b", 1},        {"k", 1000},          {"kb", 1024},
      {"m", 1'000'000}, {"mb", 1 << 20}, {"g", 1'000'000'000}, {"gb", 1 << 30}};
  const auto found = units.find(unit);
  if (found == units.end() || *number > std::numeric_limits<int64_t>::max() / found->second) {
    return std::nullopt;
  }
  return *number * found->second;
}

// One setting: how it reads, and how it changes where it can. `set` answers the complaint.
struct Setting {
  std::string_view name;
  std::string (*get)(const Server&);
  std::string (*set)(Server&, std::string_view);
};

constexpr std::string_view kNotInteger = "argument couldn't be parsed into an integer";
constexpr std::string_view kNotMemory = "argument must be a memory value";

std::string set_within(std::string_view text, int64_t low, int64_t high, int64_t& value) {
  const auto number = parse_integer(text);
  if (!number) return std::string(kNotInteger);
  if (*number < low || *number > high) {
    return "argument must be between " + std::to_string(low) + " and " + std::to_string(high) +
           " inclusive";
  }
  value = *number;
  return {};
}

// Bytes, or a share of maxmemory as "40%".
std::string check_memory_or_share(std::string_view text) {
  if (text.empty() || text.back() != '%') return parse_memory(text) ? "" : std::string(kNotMemory);
  const auto share = parse_unsigned(text.substr(0, text.size() - 1));
  if (!share) return std::string(kNotMemory);
  return *share <= 100 ? "" : "percentage argument must be less or equal to 100";
}

template <typename Field>
std::string set_memory(Field& field, std::string_view text, uint64_t low, uint64_t high) {
  const auto bytes = parse_memory(text);
  if (!bytes) return std::string(kNotMemory);
  if (*bytes < low || *bytes > high) {
    return "argument must be between " + std::to_string(low) + " and " + std::to_string(high) +
           " inclusive";
  }
  field = *bytes;
  return {};
}

template <typename Field>
std::string set_number(Field& field, std::string_view text, int64_t low, int64_t high,
                       int64_t unit = 1) {
  int64_t value = 0;
  std::string complaint = set_within(text, low, high, value);
  if (complaint.empty()) field = static_cast<typename Field::value_type>(value * unit);
  return complaint;
}

// A weaker policy than the node's is accepted, because its promise is kept.
std::string check_sync_policy(Server& server, std::string_view text) {
  const std::string wanted = lower(text);
  if (wanted != "always" && wanted != "everysec" && wanted != "no") {
    return "argument(s) must be one of the following: everysec, always, no";
  }
  const std::string_view actual = NodeStatus::sync_policy(server.store);
  if (wanted == "no" || actual == "always" || wanted == actual) return {};
  return "the node syncs its WAL less often than this value requires; set [engine] wal_sync in its "
         "configuration file";
}

#define KVHOST_FIXED(name, value)                                   \
  {                                                                 \
    name, [](const Server&) { return std::string(value); }, nullptr \
  }
// A setting that means nothing here, and only tells what it was set to.
#define KVHOST_KEPT(name, value)                                                   \
  {                                                                                \
    name, [](const Server& server) { return server.remembered.get(name, value); }, \
        [](Server& server, std::string_view text) {                                \
          server.remembered.set(name, text);                                       \
          return std::string();                                                    \
        }                                                                          \
  }

constexpr int64_t kMaxInt = std::numeric_limits<int32_t>::max();
constexpr int64_t kMaxLong = std::numeric_limits<int64_t>::max();

const Setting kSettings[] = {
    KVHOST_KEPT("activerehashing", "yes"),
    KVHOST_FIXED("aclfile", ""),
    KVHOST_KEPT("aof-use-rdb-preamble", "yes"),
    {"appendfsync",
     [](const Server& server) { return std::string(NodeStatus::sync_policy(server.store)); },
     &check_sync_policy},
    // The log cannot be turned off, and keeping it breaks no promise.
    {"appendonly", [](const Server&) { return std::string("yes"); },
     [](Server&, std::string_view text) {
       return std::string(
           is_word(text, "yes") || is_word(text, "no") ? "" : "argument must be 'yes' or 'no'");
     }},
    {"bind", [](const Server& server) { return server.host; }, nullptr},
    {"client-output-buffer-limit",
     [](const Server& server) {
       return "normal " + std::to_string(server.settings.output_limit) +
              " 0 0 slave 0 0 0 pubsub 0 0 0";
     },
     nullptr},
    {"client-query-buffer-limit",
     [](const Server& server) { return std::to_string(server.settings.max_request_bytes); },
     [](Server& server, std::string_view text) {
       return set_memory(server.settings.max_request_bytes, text, 1 << 20,
                         server.largest_request_bytes());
     }},
    {"cluster-enabled",
     [](const Server& server) { return std::string(server.is_sharded() ? "yes" : "no"); }, nullptr},
    KVHOST_FIXED("daemonize", "no"),
    KVHOST_FIXED("databases", "16"),
    {"dir", [](const Server& server) { return server.node.data_dir; }, nullptr},
    {"enable-debug-command",
     [](const Server& server) { return std::string(server.has_debug ? "yes" : "no"); }, nullptr},
    KVHOST_KEPT("hash-max-listpack-entries", "512"),
    KVHOST_KEPT("hash-max-listpack-value", "64"),
    KVHOST_KEPT("hz", "10"),
    KVHOST_FIXED("latency-tracking", "no"),
    KVHOST_KEPT("lazyfree-lazy-user-del", "no"),
    KVHOST_KEPT("list-compress-depth", "0"),
    KVHOST_KEPT("list-max-listpack-size", "-2"),
    {"maxclients", [](const Server& server) { return std::to_string(server.settings.max_clients); },
     [](Server& server, std::string_view text) {
       std::string complaint = set_number(server.settings.max_clients, text, 1, 1'000'000);
       server.apply_limits();
       return complaint;
     }},
    {"maxmemory", [](const Server& server) { return std::to_string(server.settings.max_memory); },
     [](Server& server, std::string_view text) {
       std::string complaint = set_memory(server.settings.max_memory, text, 0, UINT64_MAX);
       server.judge_memory();
       return complaint;
     }},
    {"maxmemory-clients", [](const Server&) { return std::string("0"); },
     [](Server&, std::string_view text) {
       const std::string complaint = check_memory_or_share(text);
       return complaint.empty() && text != "0"
                  ? "this limit is derived from [engine] memory and cannot be set"
                  : complaint;
     }},
    KVHOST_FIXED("maxmemory-policy", "noeviction"),
    KVHOST_KEPT("maxmemory-samples", "5"),
    KVHOST_FIXED("notify-keyspace-events", ""),
    {"port", [](const Server& server) { return std::to_string(server.port); },
     [](Server& server, std::string_view text) -> std::string {
       if (text == std::to_string(server.port)) return {};
       return "Unable to listen on this port: set the port in the node's configuration file";
     }},
    {"proto-max-bulk-len",
     [](const Server& server) { return std::to_string(server.settings.max_bulk_bytes); },
     [](Server& server, std::string_view text) {
       return set_memory(server.settings.max_bulk_bytes, text, 1 << 20,
                         server.node.max_value_bytes);
     }},
    KVHOST_FIXED("protected-mode", "no"),
    KVHOST_KEPT("repl-backlog-size", "1048576"),
    KVHOST_FIXED("replicaof", ""),
    KVHOST_FIXED("requirepass", ""),
    KVHOST_FIXED("save", ""),
    KVHOST_KEPT("set-max-intset-entries", "512"),
    KVHOST_KEPT("set-max-listpack-entries", "128"),
    KVHOST_KEPT("set-max-listpack-value", "64"),
    KVHOST_FIXED("slaveof", ""),
    {"slowlog-log-slower-than",
     [](const Server& server) { return std::to_string(server.settings.slowlog_us); },
     [](Server& server, std::string_view text) {
       return set_number(server.settings.slowlog_us, text, -1, kMaxLong);
     }},
    {"slowlog-max-len",
     [](const Server& server) { return std::to_string(server.settings.slowlog_length); },
     [](Server& server, std::string_view text) {
       return set_number(server.settings.slowlog_length, text, 0, kMaxLong);
     }},
    KVHOST_FIXED("tcp-keepalive", "300"),
    {"timeout",
     [](const Server& server) {
       return std::to_string(server.settings.idle_timeout_ns / 1'000'000'000);
     },
     [](Server& server, std::string_view text) {
       std::string complaint =
           set_number(server.settings.idle_timeout_ns, text, 0, kMaxInt, 1'000'000'000);
       server.apply_limits();
       return complaint;
     }},
    KVHOST_KEPT("zset-max-listpack-entries", "128"),
    KVHOST_KEPT("zset-max-listpack-value", "64"),
};

#undef KVHOST_FIXED
#undef KVHOST_KEPT

const Setting* find_setting(std::string_view name) {
  for (const Setting& setting : kSettings) {
    if (is_word(name, setting.name)) return &setting;
  }
  return nullptr;
}

}  // namespace

void session_config_get(Session& session, Arguments words, ReplyWriter& reply) {
  std::vector<const Setting*> found;
  for (const Setting& setting : kSettings) {
    const bool matches = std::any_of(words.begin() + 2, words.end(), [&](std::string_view pattern) {
      return glob_matches(pattern, setting.name, true);
    });
    if (matches) found.push_back(&setting);
  }
  reply.map(found.size());
  for (const Setting* const setting : found) {
    reply.bulk(setting->name);
    reply.bulk(setting->get(session.server()));
  }
}

void session_config_set(Session& session, Arguments words, ReplyWriter& reply) {
  if (words.size() % 2 == 1) return reply.error(kSyntaxError);
  for (std::size_t i = 2; i < words.size(); i += 2) {
    const Setting* const setting = find_setting(words[i]);
    if (setting == nullptr) {
      return reply.error("ERR Unknown option or number of arguments for CONFIG SET - '" +
                         std::string(words[i]) + "'");
    }
    for (std::size_t j = 2; j < i; j += 2) {
      if (is_word(words[i], words[j])) {
        return reply.error("ERR CONFIG SET failed (possibly related to argument '" +
                           std::string(words[i]) + "') - duplicate parameter");
      }
    }
    if (setting->set == nullptr && setting->get(session.server()) != words[i + 1]) {
      return reply.error("ERR CONFIG SET failed (possibly related to argument '" +
                         std::string(words[i]) + "') - can't set immutable config");
    }
  }
  std::vector<std::pair<const Setting*, std::string>> before;
  for (std::size_t i = 2; i < words.size(); i += 2) {
    const Setting* const setting = find_setting(words[i]);
    if (setting->set == nullptr) continue;
    before.emplace_back(setting, setting->get(session.server()));
    const std::string complaint = setting->set(session.server(), words[i + 1]);
    if (complaint.empty()) continue;
    for (const auto& [changed, value] : before) changed->set(session.server(), value);
    return reply.error("ERR CONFIG SET failed (possibly related to argument '" +
                       std::string(words[i]) + "') - " + complaint);
  }
  reply.ok();
}

void session_config_resetstat(Session& session, Arguments, ReplyWriter& reply) {
  ServerCounters& counters = session.server().counters;
  for (auto* counter : {&counters.connections, &counters.refused_connections, &counters.commands,
                        &counters.errors, &counters.input_bytes, &counters.output_bytes,
                        &counters.hits, &counters.misses, &counters.retries}) {
    counter->store(0);
  }
  session.server().errors.reset();
  for (auto* const all : {&session.server().calls, &session.server().rejected_calls,
                          &session.server().failed_calls}) {
    for (auto& calls : *all) calls.store(0);
  }
  reply.ok();
}

}  // namespace kvhost::resp
