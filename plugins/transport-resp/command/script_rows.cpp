// Declares the commands for scripts.
#include <array>

#include "command/rows.hpp"
#include "session/session_handlers.hpp"

namespace kvhost::resp {
namespace {

constexpr uint32_t kScriptFlags = kNoScript | kScripting | kUsesScripts;
constexpr uint32_t kEvalFlags =
    kScriptFlags | kStale | kSkipMonitor | kNoMandatoryKeys | kMovableKeys;

constexpr auto kScriptSubcommands = std::to_array<Command>({
    {.name = "exists",
     .arity = -3,
     .flags = kScriptFlags,
     .way = Way::kSession,
     .session = &session_script_exists,
     .tips = "request_policy:all_shards response_policy:agg_logical_and",
     .group = "scripting",
     .since = "2.6.0",
     .complexity = "O(N)",
     .summary = "Reports which scripts this node knows."},
    {.name = "flush",
     .arity = -2,
     .flags = kScriptFlags,
     .way = Way::kSession,
     .session = &session_script_flush,
     .tips = "request_policy:all_nodes response_policy:all_succeeded",
     .group = "scripting",
     .since = "2.6.0",
     .complexity = "O(N)",
     .summary = "Makes this node forget all scripts."},
    {.name = "help",
     .arity = 2,
     .flags = kLoading | kStale | kScripting,
     .way = Way::kSession,
     .session = &session_help,
     .group = "scripting",
     .since = "5.0.0",
     .complexity = "O(N)",
     .summary = "Lists the subcommands."},
    {.name = "load",
     .arity = 3,
     .flags = kScriptFlags | kStale,
     .way = Way::kScript,
     .tips = "request_policy:all_nodes response_policy:all_succeeded",
     .group = "scripting",
     .since = "2.6.0",
     .complexity = "Depends on the script",
     .summary = "Compiles a script and returns its digest."},
});

constexpr auto kScriptRows = std::to_array<Command>({
    {.name = "eval",
     .arity = -3,
     .flags = kEvalFlags,
     .way = Way::kScript,
     .key_flags = "RW access update",
     .group = "scripting",
     .since = "2.6.0",
     .complexity = "Depends on the script",
     .summary = "Runs a Lua script atomically."},
    {.name = "eval_ro",
     .arity = -3,
     .flags = kEvalFlags | kReadonly,
     .way = Way::kScript,
     .key_flags = "RO access",
     .group = "scripting",
     .since = "7.0.0",
     .complexity = "Depends on the script",
     .summary = "Runs a Lua script that only reads."},
    {.name = "evalsha",
     .arity = -3,
     .flags = kEvalFlags,
     .way = Way::kScript,
     .key_flags = "RW access update",
     .group = "scripting",
     .since = "2.6.0",
     .complexity = "Depends on the script",
     .summary = "Runs a known script by its digest."},
    {.name = "evalsha_ro",
     .arity = -3,
     .flags = kEvalFlags | kReadonly,
     .way = Way::kScript,
     .key_flags = "RO access",
     .group = "scripting",
     .since = "7.0.0",
     .complexity = "Depends on the script",
     .summary = "Runs a known script that only reads."},
    {.name = "script",
     .arity = -2,
     .way = Way::kSession,
     .group = "scripting",
     .since = "2.6.0",
     .summary = "Manages the scripts that this node knows.",
     .subcommands = kScriptSubcommands},
});

}  // namespace

std::span<const Command> script_rows() { return kScriptRows; }

}  // namespace kvhost::resp
