// Logs a session in, by credentials, a ticket or its certificate.
//
// Threads:   any.
// Errors:    start_login() follows KVH_PENDING.
#pragma once

#include "access/logins.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {

// With `is_delayed`, a failure is answered after a pause that grows with the client's failures.
int32_t start_login(StoreCore& core, Logins& logins, const kvh_call* call, Credentials credentials,
                    bool is_delayed, kvh_done done, kvh_error* error);
// A refusal is kept back, because the client may still log in with other credentials.
void log_in_by_certificate(StoreCore& core, Logins& logins, uint64_t session);
// For a session that is about to close: records that refusal, unless other credentials followed.
void report_refused_certificate(StoreCore& core, Logins& logins, uint64_t session);

}  // namespace kvhost::host
