// Formats one change for `watch` and `history`.
//
// Threads:   any.
#pragma once

#include <string>

#include "invocation.hpp"

namespace kvhost::kvctl {

// A JSON object, or columns with tabs between them. A JSON object has its time in any case.
std::string change_line(const client::Event& event, Format format, bool with_time,
                        const std::string& shard = {});

}  // namespace kvhost::kvctl
