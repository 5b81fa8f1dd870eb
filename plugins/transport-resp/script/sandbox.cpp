#include "script/sandbox.hpp"

#include <cstring>

#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"
#include "script/script_run.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {
namespace {

// One instruction can compare or copy megabytes, so the clock is read often.
constexpr int kInstructionsPerHook = 100;
// An interpreter that has grown beyond this is replaced, together with its compiled scripts.
constexpr int64_t kKeptHeapBytes = 8 << 20;
// After a script that needed more, the thread gives the memory back. Otherwise each script thread
// would keep that much as garbage or in its allocator's arena, where no budget counts it.
constexpr int64_t kKeptScriptBytes = 2 << 20;
constexpr const char* kChunkName = "@user_script";
constexpr const char* kEnvironment = "environment";

void count_instructions(lua_State* lua, lua_Debug* /*event*/) {
  ScriptRun::of(lua).charge(lua, kInstructionsPerHook);
}

int note_error_line(lua_State* lua) {
  lua_Debug frame{};
  for (int level = 0; lua_getstack(lua, level, &frame) != 0; ++level) {
    lua_getinfo(lua, "Sl", &frame);
    if (std::strcmp(frame.source, kChunkName) != 0) continue;
    ScriptRun::of(lua).error_line = frame.currentline;
    break;
  }
  return 1;
}

// Compiling can take quadratic time, so the source is fed in pieces while there is time.
const char* next_source_piece(lua_State* lua, void* context, std::size_t* size) {
  auto& rest = *static_cast<std::string_view*>(context);
  const std::string_view piece = rest.substr(0, ScriptRun::of(lua).spend(0) ? 1024 : 0);
  rest.remove_prefix(piece.size());
  *size = piece.size();
  return piece.data();
}

// Pushes the script's function, or else an error message.
bool push_compiled(lua_State* lua, const Script& script) {
  lua_getfield(lua, LUA_REGISTRYINDEX, script.sha.c_str());
  if (lua_isfunction(lua, -1)) return true;
  std::string_view source = script.source;
  if (source.starts_with(LUA_SIGNATURE[0])) {
    lua_pushstring(lua, "user_script:1: precompiled scripts are not allowed");
    return false;
  }
  const bool has_compiled = lua_load(lua, &next_source_piece, &source, kChunkName) == 0;
  ScriptRun::of(lua).check(lua);
  if (!has_compiled) return false;
  lua_getfield(lua, LUA_REGISTRYINDEX, kEnvironment);
  lua_setfenv(lua, -2);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, LUA_REGISTRYINDEX, script.sha.c_str());
  return true;
}

std::string script_error_text(lua_State* lua) {
  const bool is_table = lua_istable(lua, -1);
  if (is_table) {
    lua_pushstring(lua, "err");
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == LUA_TSTRING) return std::string(until_nul(lua_text(lua, -1)));
    return "ERR unknown error";
  }
  return std::string("ERR ") +
         (lua_isstring(lua, -1) != 0 ? lua_tostring(lua, -1) : luaL_typename(lua, -1));
}

struct Execution {
  const ScriptCall& call;
  ReplyWriter& reply;
  bool has_compiled = false;
};

int execute_script(lua_State* lua) {
  auto& [call, reply, has_compiled] = *static_cast<Execution*>(lua_touserdata(lua, 1));
  lua_pushcfunction(lua, &note_error_line);
  const int handler = lua_gettop(lua);
  has_compiled = push_compiled(lua, call.script);
  if (!has_compiled)
    reply.error("ERR Error compiling script (new function): " + std::string(lua_text(lua, -1)));
  if (!has_compiled || call.only_compiles) return 0;
  set_argument_lists(lua, call.keys, call.arguments);
  const int outcome = lua_pcall(lua, 0, 1, handler);
  const ScriptRun& run = ScriptRun::of(lua);
  run.check(lua);
  if (outcome == 0) {
    write_lua_value(lua, reply);
  } else if (outcome == LUA_ERRRUN) {
    reply.error(script_error_text(lua) + " script: " + call.script.sha +
                ", on @user_script:" + std::to_string(run.error_line) + ".");
  } else {
    lua_error(lua);
  }
  return 0;
}

int prepare_interpreter(lua_State* lua) {
  open_sandbox_libraries(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kEnvironment);
  return 0;
}

int collect_garbage(lua_State* lua) { return lua_gc(lua, LUA_GCCOLLECT, 0); }

Status stopped_script(const std::string& cause) {
  return {StatusCode::INVALID_ARGUMENT,
          "the script was stopped and wrote nothing, because it " + cause};
}

}  // namespace

bool ScriptRun::spend(uint64_t instructions) {
  if (host == nullptr || !stop.is_ok()) return stop.is_ok();
  spent += instructions;
  if (spent > limits.instructions) {
    stop =
        stopped_script("exceeded the limit of " + count_text(limits.instructions, "instruction") +
                       " (script_instruction_limit)")
            .with_reason(kScriptTimeExceeded);
  } else if (std::chrono::steady_clock::now() > limits.deadline) {
    stop = stopped_script("exceeded the time limit ([node] request_timeout)")
               .with_reason(kScriptTimeExceeded);
  }
  return stop.is_ok();
}

bool ScriptRun::has_memory_for(uint64_t bytes) {
  if (host == nullptr) return true;
  const auto limit = static_cast<int64_t>(limits.memory_bytes);
  if (bytes <= limits.memory_bytes && own_bytes + static_cast<int64_t>(bytes) <= limit) return true;
  if (stop.is_ok())
    stop = stopped_script("exceeded the memory limit of " + exact_size_text(limits.memory_bytes) +
                          " (script_memory_limit)")
               .with_reason(kScriptMemoryExceeded);
  return false;
}

void ScriptRun::check(lua_State* lua) const {
  if (stop.is_ok()) return;
  // If pcall catches this error, the next instruction raises it again.
  lua_sethook(lua, &count_instructions, LUA_MASKCOUNT, 1);
  lua_pushnil(lua);
  lua_error(lua);
}

Sandbox::Sandbox() : run_(std::make_unique<ScriptRun>()) {}

Sandbox::~Sandbox() { close(); }

void Sandbox::close() {
  if (lua_ != nullptr) lua_close(std::exchange(lua_, nullptr));
}

Result<bool> Sandbox::run(const ScriptCall& call, const ScriptLimits& limits, ScriptHost& host,
                          ReplyWriter& reply) {
  if (lua_ == nullptr) {
    lua_ = lua_newstate(&allocate_for_lua, run_.get());
    if (lua_ != nullptr && lua_cpcall(lua_, &prepare_interpreter, nullptr) != 0) close();
    if (lua_ == nullptr)
      return Status(StatusCode::OUT_OF_MEMORY, "cannot create a Lua interpreter");
  }
  const int64_t heap_bytes = run_->heap_bytes;
  *run_ = {};
  run_->host = &host;
  run_->limits = limits;
  run_->heap_bytes = heap_bytes;
  run_->collector = lua_;
  lua_gc(lua_, LUA_GCSETSTEPMUL, LUAI_GCMUL);
  run_->random.seed(static_cast<uint32_t>(limits.deadline.time_since_epoch().count()));
  lua_sethook(lua_, &count_instructions, LUA_MASKCOUNT, kInstructionsPerHook);
  Execution execution{call, reply};
  const bool has_ended = lua_cpcall(lua_, &execute_script, &execution) == 0;
  lua_settop(lua_, 0);
  run_->host = nullptr;
  run_->collector = nullptr;
  KVHOST_INVARIANT(!run_->is_in_cjson, "a call of cjson ends with its script");
  Status stop = std::exchange(run_->stop, {});
  if (run_->heap_bytes > kKeptHeapBytes || run_->has_erased_string) close();
  if (run_->peak_bytes > kKeptScriptBytes) {
    if (lua_ != nullptr && lua_cpcall(lua_, &collect_garbage, nullptr) != 0) close();
    return_freed_pages();
  }
  if (!stop.is_ok()) return stop;
  if (!has_ended) return stopped_script("ran out of memory or stack space");
  return execution.has_compiled;
}

}  // namespace kvhost::resp
