// One error line of the log, which a signal handler can write: it takes no lock and no memory.
//
// Threads:   any.
// Lifetime:  the destructor writes the line to stderr.
// Errors:    a line that is too long is cut. Lines are dropped once stderr has blocked for a
// second.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace kvhost::host {

class SignalLine {
 public:
  struct Hex {
    uintptr_t number;
  };

  static void set_format(bool is_json);

  SignalLine();
  ~SignalLine();
  SignalLine(const SignalLine&) = delete;
  SignalLine& operator=(const SignalLine&) = delete;

  SignalLine& operator<<(std::string_view text);
  SignalLine& operator<<(Hex hex);

 private:
  void append(std::string_view bytes);
  void append_number(int64_t number, std::size_t digits, std::string_view after);

  std::array<char, 1024> bytes_{};
  std::size_t size_ = 0;
};

}  // namespace kvhost::host
