// The standard libraries as scripts see them. A guard precedes each C function that could run for
// long, use memory outside Lua's heap, or write to a shared table.
#include <algorithm>
#include <cmath>

#include "script/script_run.hpp"

extern "C" int luaopen_cjson(lua_State* lua);
extern "C" int luaopen_bit(lua_State* lua);

namespace kvhost::resp {
namespace {

// Removes what scripts must not have, and returns a read-only view of the rest.
constexpr std::string_view kPrelude = R"lua(
local type, error, pairs, select, rawget, tostring = type, error, pairs, select, rawget, tostring
local raw_pcall, raw_sort, raw_collect = pcall, table.sort, collectgarbage
for _, name in pairs{"dofile", "getfenv", "load", "loadfile", "loadstring", "newproxy", "print", "setfenv"} do
  _G[name] = nil
end
string.dump, table.setn = nil
string.gfind = string.gmatch

-- A loop in Lua counts instructions.
function table.foreach(t, visit)
  for key, value in pairs(t) do
    local result = visit(key, value)
    if result ~= nil then return result end
  end
end
function table.foreachi(t, visit)
  for index = 1, #t do
    local result = visit(index, rawget(t, index))
    if result ~= nil then return result end
  end
end

cjson = {encode = cjson.encode, decode = cjson.decode, null = cjson.null}

local function with_error_text(ok, ...)
  local cause = ...
  if not ok and type(cause) == "table" and type(rawget(cause, "err")) == "string" then
    return false, rawget(cause, "err")
  end
  return ok, ...
end
function pcall(...) return with_error_text(raw_pcall(...)) end

-- The original calls the handler inside the hook that raised the error, where nothing can stop it.
local function with_handler(handler, ok, ...)
  if ok then return ok, ... end
  return false, (select(2, raw_pcall(handler, (...))))
end
function xpcall(body, handler) return with_handler(handler, raw_pcall(body)) end

-- A comparison in Lua counts instructions.
local function is_less(a, b) return a < b end
function table.sort(list, less)
  return raw_sort(list, less and function(a, b) return (less(a, b)) end or is_less)
end

function collectgarbage(option)
  if option == "count" then return raw_collect("count") end
  if option == nil or option == "collect" then return raw_collect("collect") end
  return 0
end

local function refuse() error("Attempt to modify a readonly table", 2) end
local function read_only(members)
  return setmetatable({}, {__index = members, __newindex = refuse, __metatable = false, __shared = true})
end
local globals = _G
getmetatable("").__metatable = read_only{}
for name, value in pairs(globals) do
  if type(value) == "table" then globals[name] = read_only(value) end
end
setmetatable(globals, {__index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end})
return globals._G
)lua";

// An argument as Lua's C functions read it, which truncate to int.
int64_t int_argument(lua_State* lua, int index) {
  return static_cast<int>(lua_tointeger(lua, index));
}

void charge_steps(lua_State* lua, int64_t steps) {
  ScriptRun::of(lua).charge(lua, std::max<int64_t>(steps, 0));
}

void guard_write(lua_State* lua) {
  if (luaL_getmetafield(lua, 1, "__shared") != 0)
    luaL_error(lua, "Attempt to modify a readonly table");
}

// A sparse table can have a huge length, and a position can be negative.
void guard_shift(lua_State* lua, int arguments_with_position) {
  guard_write(lua);
  if (lua_gettop(lua) < arguments_with_position || !lua_istable(lua, 1)) return;
  charge_steps(lua, static_cast<int64_t>(lua_objlen(lua, 1)) - int_argument(lua, 2));
}
void guard_insert(lua_State* lua) { guard_shift(lua, 3); }
void guard_remove(lua_State* lua) { guard_shift(lua, 2); }

void guard_rep(lua_State* lua) { charge_steps(lua, int_argument(lua, 2) / 8); }

// The original's count of results overflows.
void guard_unpack(lua_State* lua) {
  const int64_t first = lua_isnoneornil(lua, 2) ? 1 : int_argument(lua, 2);
  const int64_t last =
      lua_isnoneornil(lua, 3) ? static_cast<int64_t>(lua_objlen(lua, 1)) : int_argument(lua, 3);
  if (last - first >= LUAI_MAXCSTACK) luaL_error(lua, "too many results to unpack");
}

// The original overflows its buffer for the lowest integer.
void guard_tohex(lua_State* lua) {
  if (lua_isnoneornil(lua, 2)) return;
  const lua_Number digits = luaL_checknumber(lua, 2);
  lua_pushnumber(lua, std::isnan(digits) ? 8 : std::clamp(digits, -8.0, 8.0));
  lua_replace(lua, 2);
}

template <void (*kGuard)(lua_State*)>
int call_guarded(lua_State* lua) {
  kGuard(lua);
  return call_original(lua);
}

// Gives `wrapper` the upvalues that call_original() expects.
void wrap_function(lua_State* lua, const char* library, const char* name, lua_CFunction wrapper) {
  lua_getglobal(lua, library);
  lua_getfield(lua, -1, name);
  if (lua_getupvalue(lua, -1, 1) == nullptr) lua_pushnil(lua);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, wrapper, 2);
  lua_setfield(lua, -2, name);
  lua_pop(lua, 1);
}

// The originals use the C library's generator, which the whole process shares.
int script_random(lua_State* lua) {
  const lua_Number fraction =
      std::uniform_real_distribution<lua_Number>()(ScriptRun::of(lua).random);
  const int count = lua_gettop(lua);
  const lua_Number low = count == 2 ? luaL_checkint(lua, 1) : 1;
  const lua_Number high = count == 0 ? 1 : luaL_checkint(lua, count);
  luaL_argcheck(lua, low <= high, count, "interval is empty");
  lua_pushnumber(lua, count == 0 ? fraction : low + std::floor(fraction * (high - low + 1)));
  return 1;
}

int script_randomseed(lua_State* lua) {
  ScriptRun::of(lua).random.seed(static_cast<uint32_t>(luaL_checkint(lua, 1)));
  return 0;
}

}  // namespace

void open_sandbox_libraries(lua_State* lua) {
  for (const lua_CFunction open : {&luaopen_base, &luaopen_table, &luaopen_string, &luaopen_bit,
                                   &luaopen_math, &luaopen_cjson}) {
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 1);
  }
  // A kept buffer would stay as large as the largest text.
  lua_getfield(lua, -1, "encode_keep_buffer");
  lua_pushboolean(lua, 0);
  lua_call(lua, 1, 0);
  lua_setglobal(lua, "cjson");
  lua_pushcfunction(lua, &script_random);
  lua_setfield(lua, -2, "random");
  lua_pushcfunction(lua, &script_randomseed);
  lua_setfield(lua, -2, "randomseed");
  open_redis_library(lua);

  wrap_function(lua, "_G", "rawset", &call_guarded<&guard_write>);
  wrap_function(lua, "_G", "unpack", &call_guarded<&guard_unpack>);
  wrap_function(lua, "table", "insert", &call_guarded<&guard_insert>);
  wrap_function(lua, "table", "remove", &call_guarded<&guard_remove>);
  wrap_function(lua, "string", "rep", &call_guarded<&guard_rep>);
  wrap_function(lua, "string", "find", &script_string_find);
  wrap_function(lua, "string", "match", &script_string_match);
  wrap_function(lua, "string", "gsub", &script_string_gsub);
  wrap_function(lua, "string", "gmatch", &script_string_gmatch);
  wrap_function(lua, "bit", "tohex", &call_guarded<&guard_tohex>);
  wrap_function(lua, "cjson", "encode", &script_cjson_encode);
  wrap_function(lua, "cjson", "decode", &script_cjson_decode);
  if (luaL_loadbuffer(lua, kPrelude.data(), kPrelude.size(), "=sandbox") != 0) lua_error(lua);
  lua_call(lua, 0, 1);
}

}  // namespace kvhost::resp
