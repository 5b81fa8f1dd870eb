// How the findings of a check are printed, by verify and backup verify alike.
//
// Threads:   one.
#pragma once

#include <string>

#include "invocation.hpp"
#include "kvhost/engine/verify.hpp"

namespace kvhost::kvctl {

// Adds the report on `path` to a sum. An error counts as damage, except a missing key, which says
// nothing about the data and is returned.
Status add_report(engine::VerifyReport& all, const std::string& path,
                  const Result<engine::VerifyReport>& one);

// Prints the report; CORRUPTION, which becomes the exit code, when something is damaged.
Status show_report(Invocation& call, const engine::VerifyReport& report, const std::string& what);

}  // namespace kvhost::kvctl
