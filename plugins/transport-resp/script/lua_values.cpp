// Converts between replies and Lua values by Redis's rules.
#include <algorithm>
#include <cmath>

#include "script/script_run.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {
namespace {

constexpr int kMaxReplyDepth = 1000;

// Replaces the value on top of the stack with {name = value}.
void wrap_in_table(lua_State* lua, const char* name) {
  lua_createtable(lua, 0, 1);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, name);
}

// Pushes the member of the table on top of the stack if it has this type.
bool push_member(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) return true;
  lua_pop(lua, 1);
  return false;
}

std::string single_line(std::string_view text) {
  std::string line(until_nul(text));
  std::ranges::replace_if(
      line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return line;
}

// The reply counts as the script's memory, because a small table can refer to one string many
// times.
void charge_reply(lua_State* lua, std::size_t bytes) {
  ScriptRun& run = ScriptRun::of(lua);
  run.require_memory(lua, bytes);
  run.own_bytes += static_cast<int64_t>(bytes);
  run.charge(lua, 1);
}

std::string_view charged_text(lua_State* lua) {
  const std::string_view text = lua_text(lua, -1);
  charge_reply(lua, text.size());
  return text;
}

void write_lua_pairs(lua_State* lua, bool has_values, ReplyWriter& reply, int depth) {
  std::size_t count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) ++count;
  has_values ? reply.map(count) : reply.set(count);
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    lua_pushvalue(lua, -2);
    write_lua_value(lua, reply, depth);
    lua_pop(lua, 1);
    if (has_values) write_lua_value(lua, reply, depth);
  }
}

bool write_lua_verbatim(lua_State* lua, ReplyWriter& reply) {
  const int top = lua_gettop(lua);
  if (push_member(lua, "verbatim_string", LUA_TTABLE) && push_member(lua, "format", LUA_TSTRING)) {
    std::string format = single_line(lua_text(lua, -1).substr(0, 3));
    format.resize(3, ' ');
    lua_pop(lua, 1);
    if (push_member(lua, "string", LUA_TSTRING)) {
      reply.verbatim(charged_text(lua), format);
      return true;
    }
  }
  lua_settop(lua, top);
  return false;
}

void write_lua_array(lua_State* lua, ReplyWriter& reply, int depth) {
  int count = 0;
  for (lua_rawgeti(lua, -1, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, -1, ++count + 1))
    lua_pop(lua, 1);
  reply.array(static_cast<std::size_t>(count));
  for (int i = 1; i <= count; ++i) {
    lua_pop(lua, 1);
    lua_rawgeti(lua, -1, i);
    write_lua_value(lua, reply, depth);
  }
}

// It may leave values on the stack.
void write_lua_table(lua_State* lua, ReplyWriter& reply, int depth) {
  if (push_member(lua, "err", LUA_TSTRING)) return reply.error(single_line(charged_text(lua)));
  if (push_member(lua, "ok", LUA_TSTRING)) return reply.simple(single_line(charged_text(lua)));
  if (push_member(lua, "double", LUA_TNUMBER)) {
    // Unlike an argument of a command, a reply has -0 but not -nan.
    const lua_Number number = lua_tonumber(lua, -1);
    if (number == 0 && std::signbit(number)) return reply.number("-0");
    return reply.number(std::isnan(number) ? "nan" : number_text(number));
  }
  if (push_member(lua, "big_number", LUA_TSTRING))
    return reply.big_number(single_line(charged_text(lua)));
  if (write_lua_verbatim(lua, reply)) return;
  if (push_member(lua, "map", LUA_TTABLE)) return write_lua_pairs(lua, true, reply, depth);
  if (push_member(lua, "set", LUA_TTABLE)) return write_lua_pairs(lua, false, reply, depth);
  write_lua_array(lua, reply, depth);
}

}  // namespace

void push_reply(lua_State* lua, std::string_view& replies) {
  luaL_checkstack(lua, 4, "reply");
  const char type = replies.front();
  const std::string_view line = replies.substr(1, replies.find('\r') - 1);
  replies.remove_prefix(line.size() + 3);
  const int64_t number = parse_integer(line).value_or(0);
  if (type == '+' || type == '-') {
    push_text(lua, line);
    wrap_in_table(lua, type == '+' ? "ok" : "err");
  } else if (type == ':') {
    lua_pushnumber(lua, static_cast<lua_Number>(number));
  } else if (type == '_') {
    lua_pushnil(lua);
  } else if (number < 0) {
    lua_pushboolean(lua, 0);
  } else if (type == '$' || type == '=') {
    const std::string_view text = replies.substr(0, static_cast<std::size_t>(number));
    replies.remove_prefix(text.size() + 2);
    push_text(lua, text.substr(type == '=' ? 4 : 0));
    if (type == '$') return;
    wrap_in_table(lua, "string");
    push_text(lua, text.substr(0, 3));
    lua_setfield(lua, -2, "format");
    wrap_in_table(lua, "verbatim_string");
  } else {
    lua_newtable(lua);
    for (int64_t i = 1; i <= number; ++i) {
      ScriptRun::of(lua).charge(lua, 1);
      type == '%' ? push_reply(lua, replies) : lua_pushinteger(lua, i);
      push_reply(lua, replies);
      lua_rawset(lua, -3);
    }
    if (type == '%') wrap_in_table(lua, "map");
  }
}

void write_lua_value(lua_State* lua, ReplyWriter& reply, int depth) {
  charge_reply(lua, 16);
  if (depth > kMaxReplyDepth || lua_checkstack(lua, 8) == 0) {
    ScriptRun::of(lua).stop = {StatusCode::INVALID_ARGUMENT,
                               "reached lua stack limit; the script wrote nothing"};
    ScriptRun::of(lua).check(lua);
  }
  const int top = lua_gettop(lua);
  const int type = lua_type(lua, -1);
  if (type == LUA_TSTRING) {
    reply.bulk(charged_text(lua));
  } else if (type == LUA_TNUMBER) {
    const lua_Number number = lua_tonumber(lua, -1);
    reply.integer(number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN);
  } else if (type == LUA_TBOOLEAN && ScriptRun::of(lua).protocol == 3) {
    reply.boolean(lua_toboolean(lua, -1) != 0);
  } else if (type == LUA_TBOOLEAN && lua_toboolean(lua, -1) != 0) {
    reply.integer(1);
  } else if (type == LUA_TTABLE) {
    write_lua_table(lua, reply, depth + 1);
  } else {
    reply.null();
  }
  lua_settop(lua, top);
}

}  // namespace kvhost::resp
