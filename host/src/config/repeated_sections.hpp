// Advice for a file that has two components of one kind, such as exporters, in the wrong TOML form.
//
// Threads:   any; pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvhost::host {

// If the line with the number `failed_line` repeats a section that may be repeated, returns the
// lines to write, as a continuation of the parser's message. Otherwise returns an empty string.
std::string repeated_section_advice(std::string_view text, uint32_t failed_line);

// Continues the error for a section without `plugin`. It is empty unless the section is an
// exporter's.
std::string unnamed_plugin_advice(const std::string& section);

}  // namespace kvhost::host
