// The state of the running script, which the interpreter's C functions share. Lua is the C++ build,
// so its errors are exceptions and run destructors.
//
// Threads:   the one that runs the script.
#pragma once

#include <lua.hpp>
#include <random>
#include <span>
#include <string>
#include <string_view>

#include "script/sandbox.hpp"

namespace kvhost::resp {

struct ScriptRun {
  static ScriptRun& of(lua_State* lua) {
    void* run = nullptr;
    lua_getallocf(lua, &run);
    return *static_cast<ScriptRun*>(run);
  }

  // These set `stop` and return false at a limit.
  bool spend(uint64_t instructions);
  bool has_memory_for(uint64_t bytes);
  // Raises a Lua error that the script cannot escape, if `stop` is set.
  void check(lua_State* lua) const;
  void charge(lua_State* lua, uint64_t instructions) {
    spend(instructions);
    check(lua);
  }
  void require_memory(lua_State* lua, uint64_t bytes) {
    has_memory_for(bytes);
    check(lua);
  }

  ScriptHost* host = nullptr;  // null between scripts, when no limit applies
  ScriptLimits limits;
  Status stop;
  uint64_t spent = 0;
  int64_t heap_bytes = 0;
  int64_t own_bytes = 0;  // what the heap and the host have gained since the script began
  int protocol = 2;       // of redis.setresp
  int error_line = 0;
  std::minstd_rand random;

  // The allocator's state; see heap.cpp.
  lua_State* collector = nullptr;  // null while the allocator must not request a collection
  int64_t collect_at_bytes = INT64_MAX;
  int64_t peak_bytes = 0;  // of own_bytes
  std::size_t unclocked_work = 0;
  bool is_in_cjson = false;
  std::span<char> json_input;      // the Lua string that cjson is decoding
  bool has_erased_string = false;  // if so, the interpreter must not run another script
};

inline std::string_view lua_text(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = lua_tolstring(lua, index, &size);
  return {bytes, size};
}
inline void push_text(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.data(), text.size());
}

// Runs the library function that the current one wraps. The original runs in the wrapper's frame,
// so that its errors name the script's line. It finds its own upvalue in the first place.
inline int call_original(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(2))(lua); }

// heap.cpp: the lua_Alloc, whose context is a ScriptRun.
void* allocate_for_lua(void* context, void* block, std::size_t old_size,
                       std::size_t new_size) noexcept;
// heap.cpp: returns the pages that this thread has freed to the kernel.
void return_freed_pages();
// argument_lists.cpp: sets the globals KEYS and ARGV.
void set_argument_lists(lua_State* lua, Arguments keys, Arguments arguments);
// cjson_calls.cpp and string_search.cpp: wrappers of library functions.
int script_cjson_encode(lua_State* lua);
int script_cjson_decode(lua_State* lua);
int script_string_find(lua_State* lua);
int script_string_match(lua_State* lua);
int script_string_gmatch(lua_State* lua);
int script_string_gsub(lua_State* lua);
// number_text.cpp: the text of a number in a command or a reply.
std::string number_text(double number);
// libraries.cpp: opens the libraries, and leaves the read-only view of the globals on the stack.
void open_sandbox_libraries(lua_State* lua);
// redis_library.cpp: sets the global `redis`.
void open_redis_library(lua_State* lua);
// lua_values.cpp: converts the first reply in `replies`, and removes it.
void push_reply(lua_State* lua, std::string_view& replies);
// lua_values.cpp: converts the value on top of the stack.
void write_lua_value(lua_State* lua, ReplyWriter& reply, int depth = 0);

}  // namespace kvhost::resp
