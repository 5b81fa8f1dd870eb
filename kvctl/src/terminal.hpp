// Output for people: no stored byte can control their terminal, and tables fit its width.
//
// Threads:   one.
#pragma once

#include <cstddef>
#include <ostream>
#include <streambuf>
#include <string>
#include <string_view>
#include <vector>

namespace kvhost::kvctl {

// Passes text on to `terminal`, but writes control characters and invalid UTF-8 as \xNN. Line feeds
// and tabs pass unchanged.
class TerminalFilter final : public std::streambuf {
 public:
  explicit TerminalFilter(std::ostream& terminal) : terminal_(terminal) {}
  ~TerminalFilter() override { pass_on(true); }
  TerminalFilter(const TerminalFilter&) = delete;
  TerminalFilter& operator=(const TerminalFilter&) = delete;

  // Writes one of kvctl's own escape sequences past the filter of `stream`, if it has one.
  static void control(std::ostream& stream, std::string_view sequence);

 private:
  std::streamsize xsputn(const char* text, std::streamsize size) override;
  int_type overflow(int_type byte) override;
  int sync() override { return terminal_.flush() ? 0 : -1; }
  void pass_on(bool is_end);

  std::ostream& terminal_;
  std::string pending_;  // may be the beginning of a UTF-8 sequence
};

// Like table(), but no line is wider than `width`. The widest columns are wrapped, and a cell that
// needs more than a few lines ends in an ellipsis.
std::string fitted_table(const std::vector<std::vector<std::string>>& rows, std::size_t width);

}  // namespace kvhost::kvctl
