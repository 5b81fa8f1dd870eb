// Walks the stack of the code that a signal has interrupted, and finds the plugin in it.
//
// Threads:   in a signal handler. GCC's unwinder finds its tables without a lock since glibc 2.35.
// Errors:    a corrupt stack can cause a second fault, so each frame is logged when it is found.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace kvhost::host {

struct StackFacts {
  std::string_view plugin;  // the innermost one, or empty
  bool is_in_host = false;  // the plugin has called the host
  bool is_called_by_host = false;
  std::array<uintptr_t, 48> frames{};  // the innermost first
  std::size_t frame_count = 0;
};

StackFacts walk_stack(bool logs_frames);

// The line of one frame, without allocating: "  at FILE+0xOFFSET (build id HEX)".
class FrameText {
 public:
  explicit FrameText(uintptr_t address);
  std::string_view view() const { return {bytes_.data(), size_}; }

 private:
  void append(std::string_view text);

  std::array<char, 768> bytes_{};
  std::size_t size_ = 0;
};

}  // namespace kvhost::host
