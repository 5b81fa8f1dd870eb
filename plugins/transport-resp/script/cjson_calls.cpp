// cjson.encode and cjson.decode. Their buffers are outside Lua's heap, and cjson frees them only if
// it returns or raises an error of its own.
#include <span>

#include "kvhost/assert.hpp"
#include "script/script_run.hpp"

namespace kvhost::resp {
namespace {

// The limit of cjson.
constexpr int kMaxJsonDepth = 1000;

uint64_t escaped_bytes(lua_State* lua, int index) {
  if (lua_type(lua, index) != LUA_TSTRING) return 0;
  uint64_t bytes = 0;
  for (const unsigned char c : lua_text(lua, index)) {
    if (c == '"' || c == '\\' || c == '/' || (c >= '\b' && c <= '\r' && c != '\v')) {
      bytes += 2;
    } else {
      bytes += c < ' ' || c == 0x7f ? 6 : 1;
    }
  }
  return bytes;
}

// Adds the size of the value on top of the stack as JSON. Returns false where cjson will refuse it.
bool measure_json(lua_State* lua, uint64_t& bytes, int depth) {
  bytes += (lua_type(lua, -1) == LUA_TNUMBER ? 8 : 3) + escaped_bytes(lua, -1);
  ScriptRun::of(lua).require_memory(lua, bytes);
  ScriptRun::of(lua).charge(lua, 1);
  if (!lua_istable(lua, -1)) return true;
  if (depth > kMaxJsonDepth) return false;
  luaL_checkstack(lua, 3, "JSON");
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    bytes += escaped_bytes(lua, -2);
    if (!measure_json(lua, bytes, depth + 1)) return false;
  }
  return true;
}

// While this exists, the allocator fails no request; see heap.cpp.
class CjsonScope {
 public:
  CjsonScope(ScriptRun& run, std::string_view input) : run_(run) {
    KVHOST_INVARIANT(!run.is_in_cjson, "cjson calls no Lua code");
    run.is_in_cjson = true;
    run.json_input = std::span(const_cast<char*>(input.data()), input.size());
  }
  ~CjsonScope() {
    run_.is_in_cjson = false;
    run_.json_input = {};
  }
  CjsonScope(const CjsonScope&) = delete;
  CjsonScope& operator=(const CjsonScope&) = delete;

 private:
  ScriptRun& run_;
};

int call_cjson(lua_State* lua, std::string_view input) {
  ScriptRun& run = ScriptRun::of(lua);
  run.charge(lua, input.size() / 16);
  const CjsonScope scope(run, input);
  const int results = call_original(lua);
  run.check(lua);
  return results;
}

}  // namespace

// cjson ends the process if its buffer cannot grow, so the text is measured first.
int script_cjson_encode(lua_State* lua) {
  if (uint64_t bytes = 0; lua_gettop(lua) == 1) {
    measure_json(lua, bytes, 0);
    lua_settop(lua, 1);
  }
  return call_cjson(lua, {});
}

int script_cjson_decode(lua_State* lua) { return call_cjson(lua, lua_text(lua, 1)); }

}  // namespace kvhost::resp
