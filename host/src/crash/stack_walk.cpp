#include "crash/stack_walk.hpp"

#include <unwind.h>

#include "crash/code_map.hpp"
#include "crash/signal_line.hpp"

namespace kvhost::host {
namespace {

constexpr int kMaxFrames = 48;

struct Walk {
  bool logs_frames;
  int frames = 0;
  StackFacts facts{};
};

void log_frame(uintptr_t address, const MappedCode* code) {
  SignalLine line;
  line << "  at ";
  if (code != nullptr) line << code->file << "+";
  line << SignalLine::Hex{code == nullptr ? address : address - code->base};
}

_Unwind_Reason_Code visit_frame(_Unwind_Context* frame, void* context) {
  Walk& walk = *static_cast<Walk*>(context);
  int is_interrupted = 0;
  uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
  // The handler's own frames come first.
  if (address == 0 || (walk.frames == 0 && is_interrupted == 0)) return _URC_NO_REASON;
  // A return address may already belong to the line after the call.
  if (is_interrupted == 0) --address;
  const MappedCode* const code = find_code(address);
  if (walk.logs_frames) log_frame(address, code);
  StackFacts& facts = walk.facts;
  if (code != nullptr && facts.plugin.empty()) facts.plugin = code->plugin;
  if (code != nullptr && code->is_host) {
    (facts.plugin.empty() ? facts.is_in_host : facts.is_called_by_host) = true;
  }
  return ++walk.frames < kMaxFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

}  // namespace

StackFacts walk_stack(bool logs_frames) {
  Walk walk{logs_frames};
  _Unwind_Backtrace(&visit_frame, &walk);
  if (!walk.facts.plugin.empty() || PluginCall::current().empty()) return walk.facts;
  return {.plugin = PluginCall::current(), .is_called_by_host = true};
}

}  // namespace kvhost::host
