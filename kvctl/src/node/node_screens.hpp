// What status, stats and top show to a person: one screen, with units.
//
// Threads:   pure functions.
#pragma once

#include <boost/json.hpp>
#include <string>
#include <vector>

namespace kvhost::kvctl {

using ScreenRows = std::vector<std::vector<std::string>>;

// Rows of a label and a text.
ScreenRows status_rows(const boost::json::value& status);
ScreenRows engine_rows(const boost::json::value& stats);
// A table of the requests since startup.
ScreenRows request_rows(const boost::json::value& stats);
// Rows of a label and a text, with the rates between two samples that are `seconds` apart.
ScreenRows rate_rows(const boost::json::value& before, const boost::json::value& stats,
                     double seconds);

}  // namespace kvhost::kvctl
