#include "kvhost/engine/history_files.hpp"

#include <charconv>

#include "kvhost/engine/identity.hpp"

namespace kvhost::engine {

std::string HistoryFile::name() const {
  std::string text = identity_text(incarnation);
  for (const uint64_t number : {after, start, last, after_ms, last_ms}) {
    (text += '-') += std::to_string(number);
  }
  return text + ".log";
}

std::optional<HistoryFile> HistoryFile::parse(std::string_view name) {
  HistoryFile file;
  const char* const end = name.data() + name.size();
  const char* at = std::from_chars(name.data(), end, file.incarnation, 16).ptr;
  for (uint64_t* number : {&file.after, &file.start, &file.last, &file.after_ms, &file.last_ms}) {
    if (at == end) return std::nullopt;
    at = std::from_chars(at + 1, end, *number).ptr;
  }
  const bool is_ordered = file.after <= file.start && (file.is_empty() || file.start < file.last);
  if (!is_ordered || file.name() != name) return std::nullopt;
  return file;
}

}  // namespace kvhost::engine
