// Runs EVAL, EVALSHA or SCRIPT LOAD over the view of a KeyFlight.
//
// A script first runs on the event loop, with a small budget. If that is not enough, or if the
// script uses a key that the view lacks, the flight starts again and runs it in the next
// ScriptStage.
//
// Threads:   the loop's, or a script thread while the session waits.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <string_view>

#include "command/key_view.hpp"
#include "script/sandbox.hpp"
#include "session/session.hpp"

namespace kvhost::resp {

inline constexpr std::string_view kNoScriptError = "NOSCRIPT No matching script. Please use EVAL.";
// The reason of the failure of a transaction that names a script which may have been evicted.
inline constexpr std::string_view kEvictedScript = "evicted-script";

struct ScriptOutcome {
  // After any outcome but kDone, the view's changes and the reply are invalid.
  enum class Kind : uint8_t { kDone, kNeedsNextStage, kNeedsListing, kNeedsMemory, kFailed };
  Kind kind = Kind::kDone;
  Status failure;
  std::size_t reads = 0;  // of keys that were not in the view
};

struct ScriptPlace {
  Session& session;
  KeyView& view;
  std::set<uint32_t>& listed_spaces;  // gains those that the script needs
  Sandbox& sandbox;
  ScriptStage stage = ScriptStage::kLoop;
  std::chrono::steady_clock::time_point deadline;
  bool is_in_transaction = false;
  bool may_be_large = false;     // the flight has the LargeScriptTurn of the last stage
  uint64_t listed_snapshot = 0;  // the state that the listings of `listed_spaces` read
};

ScriptOutcome run_script_step(const ScriptPlace& place, const Command& command, Arguments words,
                              ReplyWriter& reply) noexcept;

// The keys that the command declares.
Arguments script_keys(const Command& command, Arguments words);

}  // namespace kvhost::resp
