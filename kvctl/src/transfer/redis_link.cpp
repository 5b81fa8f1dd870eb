#include "transfer/redis_link.hpp"

#include <fcntl.h>
#include <netinet/tcp.h>

#include <cerrno>
#include <charconv>
#include <regex>

#include "invocation.hpp"
#include "kvhost/detail/connect_any.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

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

}  // namespace

Result<RedisUrl> RedisUrl::parse(const std::string& text) {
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

std::string text_of_reply(const redisReply& reply) {
  return reply.str == nullptr ? std::string() : std::string(reply.str, reply.len);
}

std::string error_code_of(const redisReply& reply) {
  const std::string text = reply.type == REDIS_REPLY_ERROR ? text_of_reply(reply) : "";
  return text.substr(0, text.find(' '));
}

Result<RedisLink> RedisLink::open(const RedisUrl& url, std::chrono::milliseconds timeout) {
  RedisLink link;
  link.name_ = "Redis at " + printable(url.host) + " port " + std::to_string(url.port);
  const timeval limit{timeout.count() / 1000, timeout.count() % 1000 * 1000};
  // hiredis would spend the whole timeout on the name's first address.
  auto socket = detail::connect_any({url.host, static_cast<uint16_t>(url.port)},
                                    std::chrono::steady_clock::now() + timeout);
  if (!socket) return socket.error().with_context(link.name_);
  const int on = 1;
  ::setsockopt(socket->get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  ::fcntl(socket->get(), F_SETFL, 0);  // hiredis expects a blocking socket.
  link.context_.reset(redisConnectFd(socket->release()));
  if (link.context_ == nullptr) throw std::bad_alloc();
  if (link.context_->err != 0 || redisSetTimeout(link.context_.get(), limit) != REDIS_OK)
    return Status(StatusCode::CONNECTION_FAILED, link.name_ + ": " + link.context_->errstr);
  if (!url.password.empty()) {
    std::vector<std::string> login = {"AUTH", url.password};
    if (!url.user.empty()) login.insert(login.begin() + 1, url.user);
    KVHOST_TRY(link.ask(login).status());
  }
  return link;
}

void RedisLink::send(const std::vector<std::string>& command) {
  std::vector<const char*> words;
  std::vector<std::size_t> sizes;
  for (const std::string& word : command) {
    words.push_back(word.data());
    sizes.push_back(word.size());
  }
  redisAppendCommandArgv(context_.get(), static_cast<int>(words.size()), words.data(),
                         sizes.data());
}

Result<RedisReply> RedisLink::receive() {
  void* raw = nullptr;
  if (context_->err != 0 || redisGetReply(context_.get(), &raw) != REDIS_OK) {
    const bool is_late = context_->err == REDIS_ERR_IO && errno == EAGAIN;
    return Status(StatusCode::CONNECTION_FAILED,
                  name_ + ": " + (is_late ? "no reply in time" : context_->errstr));
  }
  return RedisReply(static_cast<redisReply*>(raw), &freeReplyObject);
}

Result<RedisReply> RedisLink::ask(const std::vector<std::string>& command) {
  send(command);
  KVHOST_TRY_ASSIGN(RedisReply reply, receive());
  KVHOST_TRY(status_of(*reply));
  return reply;
}

Status RedisLink::status_of(const redisReply& reply) const {
  if (reply.type != REDIS_REPLY_ERROR) return {};
  const std::string code = error_code_of(reply);
  const bool has_moved = code == "MOVED" || code == "ASK";
  const Status failure(StatusCode::INVALID_ARGUMENT,
                       name_ + ": " + one_line(text_of_reply(reply)) +
                           (has_moved ? "; import from a primary while no slot is moving" : ""));
  return code == "NOAUTH" ? failure.with_reason(kRedisLoginRequired) : failure;
}

}  // namespace kvhost::kvctl
