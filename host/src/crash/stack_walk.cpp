#include "crash/stack_walk.hpp"

#include <unwind.h>

#include <charconv>

#include "crash/code_map.hpp"
#include "crash/signal_line.hpp"

namespace kvhost::host {
namespace {

struct Walk {
  bool logs_frames;
  StackFacts facts{};
};

_Unwind_Reason_Code visit_frame(_Unwind_Context* frame, void* context) {
  Walk& walk = *static_cast<Walk*>(context);
  int is_interrupted = 0;
  uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
  // The handler's own frames come first.
  if (address == 0 || (walk.facts.frame_count == 0 && is_interrupted == 0)) return _URC_NO_REASON;
  // A return address may already belong to the line after the call.
  if (is_interrupted == 0) --address;
  const MappedCode* const code = find_code(address);
  if (walk.logs_frames) SignalLine() << FrameText(address).view();
  StackFacts& facts = walk.facts;
  if (code != nullptr && facts.plugin.empty()) facts.plugin = code->plugin;
  if (code != nullptr && code->is_host) {
    (facts.plugin.empty() ? facts.is_in_host : facts.is_called_by_host) = true;
  }
  facts.frames[facts.frame_count] = address;
  return ++facts.frame_count < facts.frames.size() ? _URC_NO_REASON : _URC_END_OF_STACK;
}

}  // namespace

StackFacts walk_stack(bool logs_frames) {
  Walk walk{logs_frames};
  _Unwind_Backtrace(&visit_frame, &walk);
  if (!walk.facts.plugin.empty() || PluginCall::current().empty()) return walk.facts;
  walk.facts.plugin = PluginCall::current();
  walk.facts.is_in_host = false;
  walk.facts.is_called_by_host = true;
  return walk.facts;
}

FrameText::FrameText(uintptr_t address) {
  const MappedCode* const code = find_code(address);
  append("  at ");
  if (code != nullptr) append(code->file);
  append(code == nullptr ? "0x" : "+0x");
  std::array<char, 16> digits{};
  const uintptr_t offset = code == nullptr ? address : address - code->base;
  append({digits.cbegin(), std::to_chars(digits.begin(), digits.end(), offset, 16).ptr});
  if (code == nullptr || code->build_id.empty()) return;
  append(" (build id ");
  append(code->build_id);
  append(")");
}

void FrameText::append(std::string_view text) {
  size_ += text.copy(bytes_.data() + size_, bytes_.size() - size_);
}

}  // namespace kvhost::host
