// If-Match and If-None-Match of a read; versions as entity tags.
//
// Threads:   any.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/store.hpp"
#include "message/request.hpp"
#include "message/response.hpp"

namespace kvhost::http {

// Does If-None-Match of a GET name the current version?
bool is_known_version(const Request& request, uint64_t version);

// Whether the If-Match of a GET, if there is one, names the current version.
bool is_required_version(const Request& request, uint64_t version);

// "7" with its quotes.
std::string entity_tag(uint64_t version);

// The problem of a write that failed; a failed condition carries the key's current version.
ProblemExtras write_problem_extras(const Status& status, const WriteReply& reply);

// The end of an error's message if If-Match has a weak tag, and otherwise nothing.
std::string weak_tag_advice(const Request& request);

}  // namespace kvhost::http
