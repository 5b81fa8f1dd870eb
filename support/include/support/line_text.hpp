// Makes any bytes fit for one line of a log: keys and peers' words may hold whatever they like.
//
// Threads:   any; pure functions.
#pragma once

#include <string>
#include <string_view>

namespace kvhost::support {

// UTF-8 as it is; control characters and other bytes as \n, \t, \xNN.
std::string printable(std::string_view text);
// Replaces the bytes that are not UTF-8 by U+FFFD, because Boost.JSON would write them unchanged.
std::string valid_utf8(std::string_view text);

}  // namespace kvhost::support
