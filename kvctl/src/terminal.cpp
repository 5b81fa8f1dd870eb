#include "terminal.hpp"

#include <algorithm>
#include <numeric>

#include "kvhost/utf8.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::size_t kMostLinesPerCell = 4;
constexpr std::size_t kNarrowestColumn = 6;

bool controls_terminal(std::string_view character) {
  const auto first = static_cast<unsigned char>(character[0]);
  if (character.size() == 1)
    return (first < 0x20 && first != '\n' && first != '\t') || first == 0x7f;
  // The C1 controls, and the characters that reverse the direction of the text after them.
  return (character >= "\xc2\x80" && character <= "\xc2\x9f") ||
         (character.starts_with("\xe2\x80") && character[2] >= '\xaa' && character[2] <= '\xae') ||
         (character.starts_with("\xe2\x81") && character[2] >= '\xa6' && character[2] <= '\xa9');
}

// The number of bytes in the first `characters` characters.
std::size_t bytes_of_characters(std::string_view text, std::size_t characters) {
  std::size_t bytes = 0;
  for (; characters > 0 && bytes < text.size(); --characters) {
    bytes += std::max<std::size_t>(1, utf8_sequence_length(text.substr(bytes)));
  }
  return bytes;
}

std::vector<std::string> wrapped_cell(std::string_view text, std::size_t width) {
  std::vector<std::string> lines;
  for (std::size_t end = 0; (end = bytes_of_characters(text, width)) < text.size();) {
    if (lines.size() + 1 == kMostLinesPerCell) {
      lines.push_back(std::string(text.substr(0, bytes_of_characters(text, width - 1))) + "…");
      return lines;
    }
    const std::size_t space = text.rfind(' ', end);
    const bool breaks_at_space = space != std::string_view::npos && space > end / 2;
    lines.emplace_back(text.substr(0, breaks_at_space ? space : end));
    text.remove_prefix(breaks_at_space ? space + 1 : end);
  }
  lines.emplace_back(text);
  return lines;
}

}  // namespace

void TerminalFilter::control(std::ostream& stream, std::string_view sequence) {
  auto* const filter = dynamic_cast<TerminalFilter*>(stream.rdbuf());
  if (filter != nullptr) filter->pass_on(true);
  (filter != nullptr ? filter->terminal_ : stream) << sequence;
}

std::streamsize TerminalFilter::xsputn(const char* text, std::streamsize size) {
  pending_.append(text, static_cast<std::size_t>(size));
  pass_on(false);
  return terminal_ ? size : 0;
}

TerminalFilter::int_type TerminalFilter::overflow(int_type byte) {
  const char character = traits_type::to_char_type(byte);
  if (byte == traits_type::eof() || xsputn(&character, 1) == 1) return traits_type::not_eof(byte);
  return traits_type::eof();
}

void TerminalFilter::pass_on(bool is_end) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const auto continues = [](unsigned char byte) { return (byte & 0xc0) == 0x80; };
  std::string_view rest = pending_;
  std::string safe;
  while (!rest.empty()) {
    const std::size_t length = utf8_sequence_length(rest);
    if (length == 0 && !is_end && rest.size() < 4 && std::ranges::all_of(rest.substr(1), continues))
      break;
    const std::string_view character = rest.substr(0, std::max<std::size_t>(1, length));
    rest.remove_prefix(character.size());
    if (length != 0 && !controls_terminal(character)) {
      safe += character;
      continue;
    }
    for (const char raw : character) {
      const auto byte = static_cast<unsigned char>(raw);
      safe += {'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  terminal_ << safe;
  pending_.erase(0, pending_.size() - rest.size());
}

std::string fitted_table(const std::vector<std::vector<std::string>>& rows, std::size_t width) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()), 1);
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::min(std::max(widths[i], display_width(row[i])), width);
    }
  }
  while (std::accumulate(widths.begin(), widths.end(), 2 * widths.size()) > width + 2) {
    const auto widest = std::ranges::max_element(widths);
    if (*widest <= kNarrowestColumn) break;
    --*widest;
  }
  std::vector<std::vector<std::string>> lines;
  for (const auto& row : rows) {
    const std::size_t first = lines.size();
    lines.emplace_back(row.size());
    for (std::size_t i = 0; i < row.size(); ++i) {
      std::size_t line = first;
      for (std::string& piece : wrapped_cell(row[i], widths[i])) {
        if (line == lines.size()) lines.emplace_back(row.size());
        lines[line++][i] = std::move(piece);
      }
    }
  }
  return table(lines);
}

}  // namespace kvhost::kvctl
