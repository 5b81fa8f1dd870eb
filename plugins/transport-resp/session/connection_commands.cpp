// HELLO, AUTH, ACL WHOAMI, PING, ECHO, SELECT, QUIT, RESET.
#include <string>

#include "command/key_view.hpp"
#include "command/reading.hpp"
#include "kvhost/authenticator.hpp"
#include "session/cluster_commands.hpp"
#include "session/session.hpp"
#include "session/session_handlers.hpp"

namespace kvhost::resp {

namespace {

constexpr const char* kWrongPassword =
    "WRONGPASS invalid username-password pair or user is disabled.";

// Text after which a client may not be told apart in CLIENT LIST.
bool is_plain(std::string_view text) {
  for (const char c : text) {
    if (c < '!' || c > '~') return false;
  }
  return true;
}

// Nothing where the client may go on; else the complaint.
std::string authenticate(Session& session, std::string_view user, bool has_user) {
  const Status answer = session.login().take_answer();
  if (answer.is_ok()) {
    session.note_new_user();
    return {};
  }
  if (answer.code() == StatusCode::UNAUTHENTICATED) {
    return answer.reason() == KVH_REASON_WRONG_CREDENTIALS ? kWrongPassword
                                                           : "WRONGPASS " + answer.message();
  }
  if (answer.code() != StatusCode::NOT_SUPPORTED) return "ERR " + answer.message();
  // The node asks for no credentials: the user "default" has any password, others do not exist.
  if (!has_user) {
    return "ERR AUTH <password> called without any password configured for the default user. Are "
           "you "
           "sure your configuration is correct?";
  }
  if (user == "default") return {};
  return kWrongPassword;
}

struct HelloRequest {
  std::optional<int> protocol;
  bool has_credentials = false;
  std::string_view user;
  std::string_view secret;
  std::optional<std::string_view> name;
};

bool read_hello(Arguments words, HelloRequest& hello, ReplyWriter& reply) {
  if (words.size() >= 2) {
    const auto version = parse_integer(words[1]);
    if (!version) {
      reply.error("ERR Protocol version is not an integer or out of range");
      return false;
    }
    if (*version < 2 || *version > 3) {
      reply.error("NOPROTO unsupported protocol version");
      return false;
    }
    hello.protocol = static_cast<int>(*version);
  }
  for (std::size_t i = 2; i < words.size(); ++i) {
    const std::size_t left = words.size() - i - 1;
    if (is_word(words[i], "auth") && left >= 2) {
      hello.has_credentials = true;
      hello.user = words[++i];
      hello.secret = words[++i];
    } else if (is_word(words[i], "setname") && left >= 1) {
      hello.name = words[++i];
      if (is_plain(*hello.name)) continue;
      reply.error("ERR Client names cannot contain spaces, newlines or special characters.");
      return false;
    } else {
      reply.error("ERR Syntax error in HELLO option '" + std::string(words[i]) + "'");
      return false;
    }
  }
  return true;
}

}  // namespace

std::optional<GivenCredentials> credentials_in(const Command& command, Arguments words) {
  if (command.session == &session_auth && words.size() <= 3) {
    return GivenCredentials{words.size() == 3 ? words[1] : "", words.back()};
  }
  if (command.session != &session_hello) return std::nullopt;
  HelloRequest hello;
  std::string error;
  ReplyWriter ignored(error, 2);
  if (!read_hello(words, hello, ignored) || !hello.has_credentials) return std::nullopt;
  return GivenCredentials{hello.user, hello.secret};
}

void session_acl_whoami(Session& session, Arguments, ReplyWriter& reply) {
  reply.bulk(session.client().names().user);
}

void session_hello(Session& session, Arguments words, ReplyWriter& reply) {
  HelloRequest hello;
  if (!read_hello(words, hello, reply)) return;
  if (hello.has_credentials) {
    const std::string complaint = authenticate(session, hello.user, true);
    if (!complaint.empty()) return reply.error(complaint);
  }
  if (!session.login().is_logged_in()) {
    return reply.error(
        "NOAUTH Authentication required. Send AUTH first, or HELLO 3 AUTH USER TOKEN.");
  }
  if (hello.name) {
    session.client().rename([&](Client::Names& names) { names.name = *hello.name; });
  }
  if (hello.protocol) session.set_protocol(*hello.protocol);
  std::string text;
  ReplyWriter answer(text, session.protocol());
  const Server& server = session.server();
  answer.map(server.is_sentinel_port ? 6 : 7);
  answer.bulk("server");
  answer.bulk("redis");
  answer.bulk("version");
  answer.bulk(kRedisVersion);
  answer.bulk("proto");
  answer.integer(session.protocol());
  answer.bulk("id");
  answer.integer(static_cast<int64_t>(session.client().id));
  answer.bulk("mode");
  answer.bulk(server.mode());
  if (!server.is_sentinel_port) {
    answer.bulk("role");
    answer.bulk(server.replicated_master() ? "replica" : "master");
  }
  answer.bulk("modules");
  answer.array(0);
  reply.raw(text);
}

void session_auth(Session& session, Arguments words, ReplyWriter& reply) {
  if (words.size() > 3) return reply.error(kSyntaxError);
  const bool has_user = words.size() == 3;
  const std::string complaint = authenticate(session, has_user ? words[1] : "default", has_user);
  if (!complaint.empty()) return reply.error(complaint);
  reply.ok();
}

void session_ping(Session&, Arguments words, ReplyWriter& reply) {
  if (words.size() > 2) return reply.error("ERR wrong number of arguments for 'ping' command");
  if (words.size() == 2) return reply.bulk(words[1]);
  reply.simple("PONG");
}

void session_echo(Session&, Arguments words, ReplyWriter& reply) { reply.bulk(words[1]); }

void session_select(Session& session, Arguments words, ReplyWriter& reply) {
  const auto database = Reading(reply).database(words[1]);
  if (!database) return;
  if (*database != 0 && !has_other_databases(session)) {
    return reply.error("ERR SELECT is not allowed in cluster mode");
  }
  session.select(*database);
  reply.ok();
}

void session_quit(Session& session, Arguments, ReplyWriter& reply) {
  reply.ok();
  session.close_after_reply();
}

void session_reset(Session& session, Arguments, ReplyWriter& reply) {
  session.reset();
  reply.simple("RESET");
}

uint32_t database_after(const Command& command, Arguments words, uint32_t database) {
  if (command.session != &session_select) return database;
  const auto number = parse_integer(words[1]);
  return number && *number >= 0 && *number < kDatabases ? static_cast<uint32_t>(*number) : database;
}

}  // namespace kvhost::resp
