#include "transfer/redis_database.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int64_t kKeySpaces = 16;
constexpr int64_t kWindowBytes = 4 << 20;
constexpr int64_t kEvictingWindowBytes = 64 << 10;
constexpr int kMostAttemptsInPieces = 3;

class DatabaseCopy {
 public:
  DatabaseCopy(RedisLink& redis, int64_t database, bool may_evict, Importer& importer)
      : redis_(redis),
        importer_(importer),
        database_(database),
        place_("database " + std::to_string(database)),
        may_evict_(may_evict),
        window_bytes_(may_evict ? kEvictingWindowBytes : kWindowBytes) {}

  Status run() {
    std::string cursor = "0";
    do {
      if (importer_.has_failed()) return {StatusCode::CANCELLED, "stopped reading from Redis"};
      KVHOST_TRY_ASSIGN(const RedisReply page,
                        redis_.ask({"SCAN", cursor, "COUNT", may_evict_ ? "100" : "500"}));
      if (page->type != REDIS_REPLY_ARRAY || page->elements != 2)
        return {StatusCode::PROTOCOL_ERROR, redis_.name() + ": the reply to SCAN is not valid"};
      cursor = text_of_reply(*page->element[0]);
      KVHOST_TRY(copy_page(*page->element[1]));
    } while (cursor != "0");
    return {};
  }

 private:
  Status copy_page(const redisReply& page) {
    std::vector<std::pair<std::string, RedisReply>> keys;
    keys.reserve(page.elements);
    for (std::size_t i = 0; i < page.elements; ++i)
      redis_.send({"STRLEN", text_of_reply(*page.element[i])});
    for (std::size_t i = 0; i < page.elements; ++i) {
      KVHOST_TRY_ASSIGN(RedisReply length, redis_.receive());
      keys.emplace_back(text_of_reply(*page.element[i]), std::move(length));
    }
    for (const auto& [key, length] : keys) KVHOST_TRY(copy_key(key, *length));
    return copy_group();
  }

  // A key whose length is unknown, because the user may not run STRLEN, is read alone.
  Status copy_key(const std::string& key, const redisReply& length) {
    if (database_ >= kKeySpaces) return leave_out(key, ": kvhost has only the databases 0 to 15");
    if (error_code_of(length) == "WRONGTYPE") return leave_out(key, " is not a string");
    const bool is_known = length.type == REDIS_REPLY_INTEGER;
    if (is_known && may_evict_ && length.integer > window_bytes_) {
      for (int attempt = 0; attempt < kMostAttemptsInPieces; ++attempt) {
        KVHOST_TRY_ASSIGN(const bool is_copied, copy_in_pieces(key));
        if (is_copied) return {};
      }
    }
    const int64_t bytes = (is_known ? length.integer : window_bytes_) + 2 * std::ssize(key);
    if (group_bytes_ + bytes > window_bytes_) KVHOST_TRY(copy_group());
    group_.push_back(key);
    group_bytes_ += bytes;
    return {};
  }

  Status copy_group() {
    KVHOST_INVARIANT(group_.size() <= 1 || group_bytes_ <= window_bytes_,
                     "only a single key exceeds the window");
    // Redis evicts before it runs a command, so none follows the last value.
    for (const std::string& key : group_) {
      redis_.send({"PTTL", key});
      redis_.send({"GET", key});
    }
    group_bytes_ = 0;
    for (const std::string& key : std::exchange(group_, {})) {
      KVHOST_TRY_ASSIGN(const RedisReply ttl, redis_.receive());
      KVHOST_TRY_ASSIGN(const RedisReply value, redis_.receive());
      KVHOST_TRY(redis_.status_of(*ttl));
      if (error_code_of(*value) == "WRONGTYPE") {
        KVHOST_TRY(leave_out(key, " is not a string"));
      } else if (value->type == REDIS_REPLY_NIL || ttl->integer == -2) {
        KVHOST_TRY(leave_out(key, " was deleted, evicted or expired while it was being read"));
      } else {
        KVHOST_TRY(redis_.status_of(*value));
        add(key, text_of_reply(*value), ttl->integer);
      }
    }
    return {};
  }

  // Returns false if the key has changed meanwhile, or if the server has refused a command.
  Result<bool> copy_in_pieces(const std::string& key) {
    bool is_valid = true;
    const auto ask = [&](const std::vector<std::string>& command) {
      redis_.send(command);
      Result<RedisReply> reply = redis_.receive();
      is_valid = is_valid && reply && (*reply)->type != REDIS_REPLY_ERROR;
      return reply;
    };
    KVHOST_TRY(ask({"WATCH", key}).status());
    if (!is_valid) return false;
    std::string value;
    for (int64_t at = 0; is_valid && at == std::ssize(value); at += window_bytes_) {
      KVHOST_TRY_ASSIGN(const RedisReply piece, ask({"GETRANGE", key, std::to_string(at),
                                                     std::to_string(at + window_bytes_ - 1)}));
      value += text_of_reply(*piece);
    }
    KVHOST_TRY_ASSIGN(const RedisReply ttl, ask({"PTTL", key}));
    KVHOST_TRY(ask({"MULTI"}).status());
    KVHOST_TRY_ASSIGN(const RedisReply outcome, ask({"EXEC"}));
    if (!is_valid || outcome->type != REDIS_REPLY_ARRAY || ttl->integer == -2) return false;
    add(key, std::move(value), ttl->integer);
    return true;
  }

  // PTTL returns -1 for a key that never expires.
  void add(const std::string& key, std::string value, int64_t ttl_ms) {
    ImportRow row{key, std::move(value), std::nullopt, static_cast<uint32_t>(database_)};
    if (ttl_ms != -1) row.ttl = std::chrono::milliseconds(ttl_ms);
    importer_.add(row, place_);
  }

  Status leave_out(const std::string& key, const char* why) {
    importer_.leave_out(place_, "\"" + printable(key) + "\"" + why);
    return {};
  }

  RedisLink& redis_;
  Importer& importer_;
  const int64_t database_;
  const std::string place_;
  const bool may_evict_;
  const int64_t window_bytes_;
  std::vector<std::string> group_;  // the keys whose values are requested together
  int64_t group_bytes_ = 0;
};

}  // namespace

Status copy_redis_database(RedisLink& redis, int64_t database, bool may_evict, Importer& importer) {
  if (database != 0) KVHOST_TRY(redis.ask({"SELECT", std::to_string(database)}).status());
  if (database != 0 && database < kKeySpaces) {
    importer.warn("the keys of database " + std::to_string(database) +
                  " are visible only to Redis clients that select that database");
  }
  return DatabaseCopy(redis, database, may_evict, importer).run();
}

}  // namespace kvhost::kvctl
