// Reads the document of POST /v1/batch and of `kvctl batch`: {"if":[…],"ops":[…]}.
//
// Threads:   any.
// Lifetime:  the request refers to the keys and values in the JsonBody.
// Errors:    INVALID_ARGUMENT that names the member, as "ops[3].ttl".
#pragma once

#include "document/json_body.hpp"
#include "kvhost/store.hpp"

namespace kvhost::http {

// The request may be empty.
Result<WriteRequest> read_batch(JsonBody& json);

// Fails if both a TTL and a lease are given.
Status add_put(WriteRequest& write, std::string_view key, std::string_view value, uint64_t ttl_ms,
               std::optional<int64_t> lease);

}  // namespace kvhost::http
