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

// When the key of a put ends.
struct Lifetime {
  uint64_t ttl_ms = 0;
  std::optional<int64_t> lease;
  bool keeps_ttl = false;
};
// Reads the members "ttl", "lease" and "keep_ttl".
Result<Lifetime> read_lifetime(const JsonBody::Object& object, std::string_view place,
                               TtlLimit limit = {});

// Fails if the lifetime is given in more than one way.
Status add_put(WriteRequest& write, std::string_view key, std::string_view value,
               const Lifetime& lifetime);

}  // namespace kvhost::http
