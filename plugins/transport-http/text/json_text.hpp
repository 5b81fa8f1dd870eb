// Appends JSON to a string: the answers' side. Reading is Boost.JSON's work.
//
// Threads:   any; pure functions.
#pragma once

#include <cstdint>
#include <string>

#include "kvhost/json_text.hpp"

namespace kvhost::http {

// Milliseconds as seconds, with as few decimals as are needed.
void append_seconds(std::string& out, uint64_t ms);

}  // namespace kvhost::http
