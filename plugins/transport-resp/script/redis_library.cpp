// The Lua table `redis`.
#include <array>
#include <vector>

#include "script/script_run.hpp"

namespace kvhost::resp {
namespace {

int push_reply_table(lua_State* lua, const char* name, std::string_view text) {
  lua_createtable(lua, 0, 1);
  push_text(lua, text);
  lua_setfield(lua, -2, name);
  return 1;
}

int raise_reply(lua_State* lua, std::string_view text) {
  push_reply_table(lua, "err", text);
  return lua_error(lua);
}

// Pushes the command's reply, and returns whether that is an error.
bool execute_command(lua_State* lua) {
  std::vector<std::string_view> words(static_cast<std::size_t>(lua_gettop(lua)));
  std::string text;
  ScriptRun& run = ScriptRun::of(lua);
  ReplyWriter reply(text, run.protocol);
  if (words.empty())
    reply.error("ERR Please specify at least one argument for this redis lib call");
  uint64_t bytes = 0;
  for (int i = 1; i <= lua_gettop(lua) && text.empty(); ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER) {
      // Lua's own conversion keeps only 14 digits.
      push_text(lua, number_text(lua_tonumber(lua, i)));
      lua_replace(lua, i);
    }
    if (lua_type(lua, i) != LUA_TSTRING)
      reply.error("ERR Lua redis lib command arguments must be strings or integers");
    bytes += (words[i - 1] = lua_text(lua, i)).size();
  }
  run.charge(lua, 20 + words.size());
  run.require_memory(lua, bytes);
  if (text.empty()) {
    const Result<int64_t> growth = run.host->call(words, reply);
    run.own_bytes += growth.value_or(0);
    if (!growth) run.stop = growth.error();
    run.require_memory(lua, 0);
  }
  std::string_view rest = text;
  push_reply(lua, rest);
  return text.front() == '-';
}

int redis_call(lua_State* lua) { return execute_command(lua) ? lua_error(lua) : 1; }

int redis_pcall(lua_State* lua) {
  execute_command(lua);
  return 1;
}

bool has_one_string(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  push_reply_table(lua, "err", "ERR wrong number or type of arguments");
  return false;
}

int redis_status_reply(lua_State* lua) {
  return has_one_string(lua) ? push_reply_table(lua, "ok", lua_text(lua, 1)) : 1;
}

int redis_error_reply(lua_State* lua) {
  if (!has_one_string(lua)) return 1;
  std::string_view text = lua_text(lua, 1);
  if (text.starts_with('-')) text.remove_prefix(1);
  // The first of several words is the error's code.
  return push_reply_table(
      lua, "err", (text.find(' ') == std::string_view::npos ? "ERR " : "") + std::string(text));
}

int redis_sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_reply(lua, "ERR wrong number of arguments");
  ScriptRun::of(lua).charge(lua, lua_text(lua, 1).size() / 8);
  push_text(lua, sha1_hex(lua_text(lua, 1)));
  return 1;
}

int redis_setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_reply(lua, "ERR redis.setresp() requires one argument.");
  const lua_Integer protocol = lua_tointeger(lua, 1);
  if (protocol != 2 && protocol != 3) return raise_reply(lua, "ERR RESP version must be 2 or 3.");
  ScriptRun::of(lua).protocol = static_cast<int>(protocol);
  return 0;
}

int redis_log(lua_State* lua) {
  constexpr std::size_t kLongestLine = 1000;
  if (lua_gettop(lua) < 2)
    return raise_reply(lua, "ERR redis.log() requires two arguments or more.");
  const lua_Integer level = lua_isnumber(lua, 1) != 0 ? lua_tointeger(lua, 1) : -1;
  if (level < 0 || level > 3) return raise_reply(lua, "ERR Invalid debug level.");
  std::string line = "script:";
  for (int i = 2; i <= lua_gettop(lua) && line.size() < kLongestLine; ++i)
    (line += ' ') += lua_text(lua, i).substr(0, kLongestLine);
  ScriptRun::of(lua).charge(lua, 1000);
  ScriptRun::of(lua).host->log(static_cast<int>(level), line);
  return 0;
}

// Only effects are replicated, which is what this asks for.
int redis_replicate_commands(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

}  // namespace

void open_redis_library(lua_State* lua) {
  constexpr std::array<luaL_Reg, 9> kFunctions = {
      {{"call", &redis_call},
       {"pcall", &redis_pcall},
       {"status_reply", &redis_status_reply},
       {"error_reply", &redis_error_reply},
       {"sha1hex", &redis_sha1hex},
       {"setresp", &redis_setresp},
       {"log", &redis_log},
       {"replicate_commands", &redis_replicate_commands},
       {nullptr, nullptr}}};
  luaL_register(lua, "redis", kFunctions.data());
  lua_Integer level = 0;
  for (const char* name : {"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"}) {
    lua_pushinteger(lua, level++);
    lua_setfield(lua, -2, name);
  }
  lua_pop(lua, 1);
}

}  // namespace kvhost::resp
