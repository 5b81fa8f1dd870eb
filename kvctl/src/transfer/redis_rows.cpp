// Reads the strings of a running Redis server, with hiredis.
#include <hiredis/hiredis.h>

#include <charconv>
#include <csignal>
#include <memory>
#include <regex>
#include <vector>

#include "text.hpp"
#include "transfer/importer.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int64_t kKeySpaces = 16;

struct RedisUrl {
  std::string user;
  std::string password;
  std::string host;
  int port = 6379;
  std::optional<int64_t> database;
};

std::string percent_decoded(const std::string& text) {
  std::string decoded;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    const bool is_escape =
        text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(&text[i + 1], &text[i + 3], byte, 16).ptr == &text[i + 3];
    decoded += is_escape ? static_cast<char>(byte) : text[i];
    if (is_escape) i += 2;
  }
  return decoded;
}

// The errors do not repeat the URL, because it may hold a password.
Result<RedisUrl> parse_redis_url(const std::string& text) {
  if (text.starts_with("rediss://")) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "--from does not support TLS (rediss://); connect through a tunnel instead");
  }
  const std::regex form(
      R"(redis://(?:(?:([^:@]*):)?(.*)@)?(?:\[([^\]]+)\]|([^:/@]+))(?::(\d{1,5}))?(?:/(\d{1,9})?)?)");
  std::smatch parts;
  if (text.size() > 4096 || !std::regex_match(text, parts, form) ||
      parse_integer(parts.str(5)).value_or(0) > UINT16_MAX) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "--from: expected redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]");
  }
  return RedisUrl{
      percent_decoded(parts.str(1)), percent_decoded(parts.str(2)), parts.str(3) + parts.str(4),
      static_cast<int>(parse_integer(parts.str(5)).value_or(6379)), parse_integer(parts.str(6))};
}

using RedisReply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

std::string text_of_reply(const redisReply& reply) {
  return reply.str == nullptr ? std::string() : std::string(reply.str, reply.len);
}

class RedisLink {
 public:
  RedisLink(const RedisUrl& url, std::chrono::milliseconds timeout)
      : name_("Redis at " + url.host + " port " + std::to_string(url.port)) {
    const timeval limit{timeout.count() / 1000, timeout.count() % 1000 * 1000};
    context_.reset(redisConnectWithTimeout(url.host.c_str(), url.port, limit));
    if (context_ == nullptr) throw std::bad_alloc();
    if (context_->err == 0) redisSetTimeout(context_.get(), limit);
  }

  const std::string& name() const { return name_; }

  void send(const std::vector<std::string>& command) {
    std::vector<const char*> words;
    std::vector<std::size_t> sizes;
    for (const std::string& word : command) {
      words.push_back(word.data());
      sizes.push_back(word.size());
    }
    redisAppendCommandArgv(context_.get(), static_cast<int>(words.size()), words.data(),
                           sizes.data());
  }

  // An error reply becomes an error, except for WRONGTYPE.
  Result<RedisReply> receive() {
    void* raw = nullptr;
    if (context_->err != 0 || redisGetReply(context_.get(), &raw) != REDIS_OK) {
      const bool is_late = context_->err == REDIS_ERR_IO && errno == EAGAIN;
      return Status(StatusCode::CONNECTION_FAILED,
                    name_ + ": " + (is_late ? "no reply in time" : context_->errstr));
    }
    RedisReply reply(static_cast<redisReply*>(raw), &freeReplyObject);
    if (reply->type != REDIS_REPLY_ERROR || text_of_reply(*reply).starts_with("WRONGTYPE")) {
      return reply;
    }
    // The first word of a Redis error is its code.
    const Status failure(StatusCode::INVALID_ARGUMENT,
                         name_ + ": " + one_line(text_of_reply(*reply)));
    return text_of_reply(*reply).starts_with("NOAUTH") ? failure.with_reason(kRedisLoginRequired)
                                                       : failure;
  }

  Result<RedisReply> ask(const std::vector<std::string>& command) {
    send(command);
    return receive();
  }

 private:
  const std::string name_;
  std::unique_ptr<redisContext, decltype(&redisFree)> context_{nullptr, &redisFree};
};

Status copy_keys(RedisLink& redis, const redisReply& keys, int64_t database, Importer& importer) {
  const std::string place = "database " + std::to_string(database);
  for (std::size_t i = 0; i < keys.elements; ++i) {
    redis.send({"GET", text_of_reply(*keys.element[i])});
    redis.send({"PTTL", text_of_reply(*keys.element[i])});
  }
  for (std::size_t i = 0; i < keys.elements; ++i) {
    KVHOST_TRY_ASSIGN(const RedisReply value, redis.receive());
    KVHOST_TRY_ASSIGN(const RedisReply ttl, redis.receive());
    ImportRow row{text_of_reply(*keys.element[i]), text_of_reply(*value)};
    if (value->type == REDIS_REPLY_ERROR) {
      importer.leave_out(place, "\"" + printable(row.key) + "\" is not a string");
    } else if (database >= kKeySpaces) {
      importer.leave_out(place,
                         "\"" + printable(row.key) + "\": kvhost has only the databases 0 to 15");
    } else {
      // PTTL returns -1 for a key without a TTL, and -2 for a key that has expired since SCAN.
      if (ttl->integer != -1) row.ttl = std::chrono::milliseconds(ttl->integer);
      if (value->type == REDIS_REPLY_NIL) row.ttl = std::chrono::milliseconds(0);
      row.space = static_cast<uint32_t>(database);
      importer.add(row, place);
    }
  }
  return {};
}

Status copy_database(RedisLink& redis, int64_t database, Importer& importer) {
  if (database != 0) KVHOST_TRY(redis.ask({"SELECT", std::to_string(database)}).status());
  if (database != 0 && database < kKeySpaces) {
    importer.warn("the keys of database " + std::to_string(database) +
                  " are visible only to Redis clients that select that database");
  }
  std::string cursor = "0";
  do {
    if (importer.has_failed()) return {StatusCode::CANCELLED, "stopped reading from Redis"};
    KVHOST_TRY_ASSIGN(const RedisReply page, redis.ask({"SCAN", cursor, "COUNT", "500"}));
    if (page->type != REDIS_REPLY_ARRAY || page->elements != 2) {
      return {StatusCode::PROTOCOL_ERROR, redis.name() + ": the reply to SCAN is not valid"};
    }
    cursor = text_of_reply(*page->element[0]);
    KVHOST_TRY(copy_keys(redis, *page->element[1], database, importer));
  } while (cursor != "0");
  return {};
}

}  // namespace

Status read_redis_rows(const std::string& url, const std::string& default_password,
                       std::chrono::milliseconds timeout, Importer& importer) {
  KVHOST_TRY_ASSIGN(RedisUrl source, parse_redis_url(url));
  // hiredis uses write(), which raises SIGPIPE if the server has closed the connection.
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  RedisLink redis(source, timeout);
  if (source.password.empty()) source.password = default_password;
  if (!source.password.empty()) {
    std::vector<std::string> login = {"AUTH", source.password};
    if (!source.user.empty()) login.insert(login.begin() + 1, source.user);
    KVHOST_TRY(redis.ask(login).status());
  }
  const Result<RedisReply> reply = redis.ask({"INFO"});
  // A user without the right to run INFO can still copy one database.
  if (!reply && !source.database) return reply.error();
  const std::string info = reply ? text_of_reply(**reply) : "";
  if (info.find("cluster_enabled:1") != std::string::npos) {
    importer.warn(redis.name() +
                  " holds only a part of a cluster's keys; import from each primary");
  }
  if (source.database) return copy_database(redis, *source.database, importer);
  const std::regex line("\ndb(\\d{1,9}):");
  for (std::sregex_iterator at(info.begin(), info.end(), line), end; at != end; ++at) {
    KVHOST_TRY(copy_database(redis, parse_integer(at->str(1)).value_or(0), importer));
  }
  return {};
}

}  // namespace kvhost::kvctl
