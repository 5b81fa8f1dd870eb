// Writes entries as CSV, which csv_rows.cpp reads.
//
// Threads:   pure functions.
// Format:    docs/operating/IMPORT.md
#pragma once

#include <string>
#include <string_view>

#include "kvhost/client/types.hpp"

namespace kvhost::kvctl {

inline constexpr std::string_view kCsvHeader =
    "key,value,ttl,expires_at_ms,key_base64,value_base64";

// A spreadsheet would run such a cell as a formula, unless an apostrophe precedes it. Apostrophes
// that are part of the data get one more, so that an import can always remove exactly one.
bool needs_apostrophe(std::string_view cell);
// Without a line break at the end.
std::string csv_line(const client::Entry& entry);

}  // namespace kvhost::kvctl
