// A Lua 5.1 interpreter in which a script can do nothing but compute and call commands. Scripts
// share its globals, which they cannot change.
//
// Threads:   one at a time.
// Errors:    a script's own errors are part of its reply. If run() fails, the caller must discard
// the
//            reply and the script's writes.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "command/command.hpp"
#include "script/script_cache.hpp"

struct lua_State;

namespace kvhost::resp {

// The reason of the failure of a script that has exceeded its `memory_bytes`.
inline constexpr std::string_view kScriptMemoryExceeded = "script-memory-exceeded";
// The same for its `instructions` or its `deadline`.
inline constexpr std::string_view kScriptTimeExceeded = "script-time-exceeded";

struct ScriptLimits {
  uint64_t instructions = 0;
  uint64_t memory_bytes = 0;
  std::chrono::steady_clock::time_point deadline;
};

class ScriptHost {
 public:
  virtual ~ScriptHost() = default;
  // Executes redis.call. Returns the number of bytes by which the host's memory has grown. An error
  // stops the script.
  virtual Result<int64_t> call(Arguments words, ReplyWriter& reply) = 0;
  virtual void log(int level, std::string_view text) = 0;
};

struct ScriptCall {
  const Script& script;
  Arguments keys;
  Arguments arguments;
  bool only_compiles = false;
};

struct ScriptRun;

class Sandbox {
 public:
  Sandbox();
  ~Sandbox();
  Sandbox(const Sandbox&) = delete;
  Sandbox& operator=(const Sandbox&) = delete;

  // Returns whether the script compiled. A successful `only_compiles` writes no reply.
  Result<bool> run(const ScriptCall& call, const ScriptLimits& limits, ScriptHost& host,
                   ReplyWriter& reply);

 private:
  void close();

  const std::unique_ptr<ScriptRun> run_;
  lua_State* lua_ = nullptr;
};

}  // namespace kvhost::resp
