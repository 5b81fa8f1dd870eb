// A file of expected text that rewrites itself: with KVHOST_REWRITE=1 in the environment the actual
// text is written, and the change is reviewed as a diff.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>
#include <string>

#include "support/places.hpp"

namespace kvhost::testing {

inline bool is_rewriting() {
  const char* const set = std::getenv("KVHOST_REWRITE");
  return set != nullptr && std::string(set) == "1";
}

// Catch prints both texts in full, which hides a small difference in a long file.
inline void print_first_difference(const std::string& path, const std::string& expected,
                                   const std::string& actual) {
  std::istringstream expected_lines(expected);
  std::istringstream actual_lines(actual);
  for (int number = 1; expected_lines || actual_lines; ++number) {
    std::string expected_line;
    std::string actual_line;
    std::getline(expected_lines, expected_line);
    std::getline(actual_lines, actual_line);
    if (expected_line == actual_line) continue;
    std::cerr << path << ":" << number << ": expected\n  " << expected_line << "\nbut found\n  "
              << actual_line << "\n";
    return;
  }
}

// What the file at `path` (from the project's root) holds; `actual` itself after a rewrite.
inline std::string golden_text(const std::string& path, const std::string& actual) {
  const std::filesystem::path full = std::filesystem::path(kvhost::testing::source_dir()) / path;
  if (is_rewriting()) {
    std::filesystem::create_directories(full.parent_path());
    std::ofstream(full, std::ios::binary) << actual;
  }
  std::ifstream stream(full, std::ios::binary);
  std::stringstream text;
  text << stream.rdbuf();
  print_first_difference(path, text.str(), actual);
  return text.str();
}

}  // namespace kvhost::testing
