// The files in console/, which the build compiles into the plugin.
//
// Threads:   any; static data.
#pragma once

#include <span>
#include <string_view>

namespace kvhost::http {

struct ConsoleFile {
  std::string_view name;
  std::string_view content;
};

std::span<const ConsoleFile> console_files();

}  // namespace kvhost::http
