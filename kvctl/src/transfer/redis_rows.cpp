// Copies a running Redis server, or all primaries of a Redis Cluster, and checks afterwards that
// the source has not evicted or moved keys meanwhile.
#include <csignal>
#include <map>
#include <regex>
#include <sstream>

#include "kvhost/size_text.hpp"
#include "text.hpp"
#include "transfer/redis_database.hpp"
#include "transfer/sources.hpp"

namespace kvhost::kvctl {
namespace {

// The slots of each primary, by its address.
using Primaries = std::map<std::string, std::string>;

Result<std::string> ask_text(RedisLink& redis, const std::vector<std::string>& command) {
  KVHOST_TRY_ASSIGN(const RedisReply reply, redis.ask(command));
  return text_of_reply(*reply);
}

std::optional<int64_t> info_number(const std::string& info, const std::string& name) {
  const std::size_t line = info.find("\n" + name + ":");
  if (line == std::string::npos) return std::nullopt;
  const std::size_t start = line + name.size() + 2;
  return parse_integer(info.substr(start, info.find('\r', start) - start));
}

bool has_line(const std::string& info, const std::string& line) {
  return info.find("\n" + line + "\r") != std::string::npos;
}

bool is_in_cluster(const std::string& facts) {
  return has_line(facts, "cluster_enabled:1") || has_line(facts, "mode:cluster");
}

// The server's mode and role in the form of INFO. ACLs cannot deny HELLO, so only a server without
// ACLs can leave the text empty.
Result<std::string> ask_hello(RedisLink& redis) {
  redis.send({"HELLO", "2"});
  KVHOST_TRY_ASSIGN(const RedisReply reply, redis.receive());
  std::string lines;
  for (std::size_t i = 0; i + 1 < reply->elements; i += 2) {
    lines.append("\n").append(text_of_reply(*reply->element[i])).append(":");
    lines.append(text_of_reply(*reply->element[i + 1])).append("\r");
  }
  return lines;
}

// Each line of CLUSTER NODES is: ID HOST:PORT@BUS FLAGS PRIMARY PING PONG EPOCH LINK SLOTS...
Result<Primaries> ask_primaries(RedisLink& redis) {
  KVHOST_TRY_ASSIGN(const std::string nodes, ask_text(redis, {"CLUSTER", "NODES"}));
  Primaries primaries;
  std::istringstream lines(nodes);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string unused, address, flags, slots;
    words >> unused >> address >> flags >> unused >> unused >> unused >> unused >> unused;
    std::getline(words, slots);
    // A primary without slots can already hold keys of its first one, unless it has failed.
    const auto has = [&](const char* flag) { return flags.find(flag) != std::string::npos; };
    if (has("master") && (!slots.empty() || !(has("fail") || has("noaddr"))))
      primaries[address.substr(0, address.find('@'))] = slots;
  }
  if (primaries.empty())
    return Status(StatusCode::PROTOCOL_ERROR, redis.name() + ": CLUSTER NODES names no primary");
  return primaries;
}

class RedisCopy {
 public:
  RedisCopy(const RedisSource& source, RedisUrl url, Importer& importer)
      : source_(source), url_(std::move(url)), importer_(importer) {}

  Status run() {
    KVHOST_TRY_ASSIGN(RedisLink redis, RedisLink::open(url_, source_.timeout));
    const Result<std::string> info = ask_text(redis, {"INFO"});
    // A user without the right to run INFO can still copy one database.
    if (!info && !url_.database) return info.error();
    KVHOST_TRY_ASSIGN(const std::string facts, info ? info : ask_hello(redis));
    KVHOST_TRY(check_holds_data(redis, facts));
    const bool is_cluster = is_in_cluster(facts);
    std::optional<Primaries> primaries;
    if (!source_.is_single_node && (is_cluster || facts.empty())) {
      Result<Primaries> listed = ask_primaries(redis);
      if (listed) {
        primaries = std::move(*listed);
      } else if (is_cluster) {
        return {listed.error().code(),
                listed.error().message() +
                    ". The server is part of a cluster, whose primaries could not be listed. Give "
                    "the user the right +cluster|nodes, or import from each primary with "
                    "--single-node"};
      }
    }
    if (is_cluster && !primaries) {
      importer_.warn(redis.name() +
                     " holds only a part of a cluster's keys; import from each primary");
    }
    KVHOST_TRY(primaries ? copy_cluster(*primaries) : copy_server(redis));
    if (primaries) {
      // The first connection may have been idle for long enough to be closed.
      KVHOST_TRY_ASSIGN(redis, RedisLink::open(url_, source_.timeout));
      KVHOST_TRY_ASSIGN(const Primaries now, ask_primaries(redis));
      if (now != *primaries) return fail("the cluster's slots or primaries changed");
    }
    return evicted_ == 0 ? Status() : fail("Redis evicted " + count_text(evicted_, "key"));
  }

 private:
  // `facts` comes from INFO or from ask_hello().
  Status check_holds_data(const RedisLink& redis, const std::string& facts) {
    if (has_line(facts, "redis_mode:sentinel") || has_line(facts, "server_mode:sentinel") ||
        has_line(facts, "mode:sentinel")) {
      return {StatusCode::INVALID_ARGUMENT,
              redis.name() +
                  " is a Sentinel, which holds no keys; import from the primary that SENTINEL "
                  "MASTERS names"};
    }
    // Any node of a cluster can name the primaries.
    if (is_in_cluster(facts)) return {};
    if (has_line(facts, "role:replica")) {
      importer_.warn(redis.name() +
                     " is a replica, and without the right +info it is unknown whether it has its "
                     "primary's keys");
    }
    if (!has_line(facts, "master_link_status:down")) return {};
    const std::string what = redis.name() + " is a replica that is not in sync with its primary";
    if (facts.find(":keys=") == std::string::npos) {
      return {StatusCode::INVALID_ARGUMENT,
              what + ", and it holds no keys; import from the primary, or wait for the sync"};
    }
    importer_.warn(what + ", so its keys may be out of date");
    return {};
  }

  Status copy_cluster(const Primaries& primaries) {
    for (const auto& [address, slots] : primaries) {
      RedisUrl url = url_;
      const std::size_t colon = address.rfind(':');
      // A node that has met no other does not know its own host.
      if (colon != 0) url.host = address.substr(0, colon);
      url.port = static_cast<int>(parse_integer(address.substr(colon + 1)).value_or(0));
      Result<RedisLink> redis = RedisLink::open(url, source_.timeout);
      if (!redis && redis.error().code() == StatusCode::CONNECTION_FAILED) {
        importer_.warn(
            "if the cluster's primaries have other addresses from here, import from each of them "
            "with --single-node");
      }
      KVHOST_TRY(redis ? copy_server(*redis) : redis.error());
    }
    return {};
  }

  Status copy_server(RedisLink& redis) {
    // Since Redis 7.2, this keeps the reads from changing which keys count as recently used.
    redis.send({"CLIENT", "NO-TOUCH", "ON"});
    KVHOST_TRY(redis.receive().status());
    const Result<std::string> reply = ask_text(redis, {"INFO"});
    if (!reply && !url_.database) return reply.error();
    const std::string info = reply.value_or("");
    const bool may_evict = info_number(info, "maxmemory") != 0;
    if (url_.database) KVHOST_TRY(copy_redis_database(redis, *url_.database, may_evict, importer_));
    const std::regex line("\ndb(\\d{1,9}):");
    for (std::sregex_iterator at(info.begin(), info.end(), line), end; !url_.database && at != end;
         ++at) {
      KVHOST_TRY(
          copy_redis_database(redis, parse_integer(at->str(1)).value_or(0), may_evict, importer_));
    }
    if (const auto before = info_number(info, "evicted_keys")) {
      KVHOST_TRY_ASSIGN(const std::string after, ask_text(redis, {"INFO"}));
      evicted_ += static_cast<uint64_t>(
          std::max<int64_t>(0, info_number(after, "evicted_keys").value_or(0) - *before));
    }
    return {};
  }

  Status fail(const std::string& what) {
    importer_.fail(what + " during the import, so the copy may lack keys");
    return {};
  }

  const RedisSource& source_;
  const RedisUrl url_;
  Importer& importer_;
  uint64_t evicted_ = 0;
};

}  // namespace

Status read_redis_rows(const RedisSource& source, Importer& importer) {
  KVHOST_TRY_ASSIGN(RedisUrl url, RedisUrl::parse(source.url));
  if (url.password.empty()) url.password = source.default_password;
  // hiredis uses write(), which raises SIGPIPE if the server has closed the connection.
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  return RedisCopy(source, std::move(url), importer).run();
}

}  // namespace kvhost::kvctl
