// string.find, match, gmatch and gsub. Each is charged for the part of the subject that it reads.
#include <algorithm>
#include <cstring>
#include <limits>

#include "script/pattern_cost.hpp"
#include "script/script_run.hpp"

namespace kvhost::resp {
namespace {

// The offset that the optional third argument names.
std::size_t start_offset(lua_State* lua, std::string_view subject) {
  const auto size = static_cast<lua_Integer>(subject.size());
  const lua_Integer position = luaL_optinteger(lua, 3, 1);
  return static_cast<std::size_t>(
      std::clamp<lua_Integer>(position < 0 ? position + size + 1 : position, 1, size + 1) - 1);
}

std::string_view text_argument(lua_State* lua, int index) {
  luaL_checkstring(lua, index);
  return lua_text(lua, index);
}

// Returns the number of matches.
uint64_t charge_search(lua_State* lua, const PatternSearch& search) {
  const std::optional<uint64_t> matches =
      measure_pattern(search, [lua](uint64_t steps) { ScriptRun::of(lua).charge(lua, steps); });
  if (!matches) luaL_error(lua, "pattern too complex");
  return matches.value_or(0);
}

// The upvalues are those of Lua's iterator (the subject, the pattern and the offset), and then
// that iterator.
int next_gmatch(lua_State* lua) {
  charge_search(lua, {.subject = lua_text(lua, lua_upvalueindex(1)),
                      .pattern = lua_text(lua, lua_upvalueindex(2)),
                      .start = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3))),
                      .has_anchors = false});
  return lua_tocfunction(lua, lua_upvalueindex(4))(lua);
}

}  // namespace

int script_string_match(lua_State* lua) {
  const std::string_view subject = text_argument(lua, 1);
  charge_search(lua, {subject, text_argument(lua, 2), start_offset(lua, subject)});
  return call_original(lua);
}

int script_string_find(lua_State* lua) {
  const std::string_view subject = text_argument(lua, 1);
  const std::string_view wanted = text_argument(lua, 2);
  if (lua_toboolean(lua, 4) == 0 && std::strpbrk(lua_tostring(lua, 2), "^$*+?.([%-") != nullptr)
    return script_string_match(lua);
  // Lua's plain search can take quadratic time, but memmem does not.
  const std::string_view rest = subject.substr(start_offset(lua, subject));
  const auto* const found =
      static_cast<const char*>(::memmem(rest.data(), rest.size(), wanted.data(), wanted.size()));
  const std::size_t read =
      found == nullptr ? rest.size() : static_cast<std::size_t>(found - rest.data());
  ScriptRun::of(lua).charge(lua, read * std::min<std::size_t>(wanted.size(), 16) / 512);
  if (found == nullptr) {
    lua_pushnil(lua);
    return 1;
  }
  lua_pushinteger(lua, found - subject.data() + 1);
  lua_pushinteger(lua, found - subject.data() + std::ssize(wanted));
  return 2;
}

int script_string_gmatch(lua_State* lua) {
  call_original(lua);
  const int iterator = lua_gettop(lua);
  for (int upvalue = 1; upvalue <= 3; ++upvalue) lua_getupvalue(lua, iterator, upvalue);
  lua_pushvalue(lua, iterator);
  lua_pushcclosure(lua, &next_gmatch, 4);
  return 1;
}

int script_string_gsub(lua_State* lua) {
  const uint64_t matches =
      charge_search(lua, {.subject = text_argument(lua, 1),
                          .pattern = text_argument(lua, 2),
                          .most_matches = static_cast<uint64_t>(
                              std::max(0, luaL_optint(lua, 4, std::numeric_limits<int>::max())))});
  // Each match reads the whole replacement.
  if (lua_type(lua, 3) == LUA_TSTRING)
    ScriptRun::of(lua).charge(lua, matches * lua_objlen(lua, 3) / 64);
  return call_original(lua);
}

}  // namespace kvhost::resp
