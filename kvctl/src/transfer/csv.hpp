// Writes entries as CSV. csv.cpp also implements read_csv_rows of importer.hpp, which reverses
// this.
//
// Threads:   pure functions.
// Format:    docs/IMPORT.md
#pragma once

#include <string>
#include <string_view>

#include "kvhost/client/types.hpp"

namespace kvhost::kvctl {

inline constexpr std::string_view kCsvHeader =
    "key,value,ttl,expires_at_ms,key_base64,value_base64";

// Without a line break at the end.
std::string csv_line(const client::Entry& entry);

}  // namespace kvhost::kvctl
