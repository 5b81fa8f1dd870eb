// Checks a history on stdin for linearizability, and exits with 1 if it is not linearizable. Each
// line is "put|get KEY VALUE BEGIN END". The value "-" means absent, and the end 0 means unknown.
#include <iostream>
#include <optional>
#include <string>

#include "support/linearizability.hpp"

int main() {
  kvhost::testing::History history;
  std::string kind;
  std::string key;
  std::string text;
  for (uint64_t begin = 0, end = 0; std::cin >> kind >> key >> text >> begin >> end;) {
    const std::optional<std::string> value = text == "-" ? std::nullopt : std::optional(text);
    if (kind == "get") {
      history.end_read(history.begin_read(key, begin), value, end);
    } else if (const auto write = history.begin_write(key, value, begin); end != 0) {
      history.end(write, end);
    }
  }
  const std::string verdict = std::cin.eof() ? history.check() : "the history is malformed";
  std::cout << verdict;
  return verdict.empty() ? 0 : 1;
}
