// A connection to a Redis server, with hiredis.
//
// Threads:   one.
// Errors:    they name the server. No error repeats a URL, because it may hold a password.
#pragma once

#include <hiredis/hiredis.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::kvctl {

struct RedisUrl {
  static Result<RedisUrl> parse(const std::string& text);

  std::string user;
  std::string password;
  std::string host;
  int port = 6379;
  std::optional<int64_t> database;
};

using RedisReply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

std::string text_of_reply(const redisReply& reply);
// The first word of an error reply, such as WRONGTYPE. Empty for any other reply.
std::string error_code_of(const redisReply& reply);

class RedisLink {
 public:
  // Connects, and logs in if the URL has a password.
  static Result<RedisLink> open(const RedisUrl& url, std::chrono::milliseconds timeout);

  const std::string& name() const { return name_; }
  void send(const std::vector<std::string>& command);
  // Fails only if the connection does.
  Result<RedisReply> receive();
  // Fails for an error reply too.
  Result<RedisReply> ask(const std::vector<std::string>& command);
  // OK unless the reply is an error.
  Status status_of(const redisReply& reply) const;

 private:
  std::string name_;
  std::unique_ptr<redisContext, decltype(&redisFree)> context_{nullptr, &redisFree};
};

}  // namespace kvhost::kvctl
