// Tickets (kvhost/ticket.hpp). A ticket consists of a prefix, a random id and a random secret. Its
// record is replicated, expires by its TTL, and holds the secret and the identity. The record lies
// in the space of services, under a name that no service can have.
//
// Threads:   any.
// Errors:    both calls follow KVH_PENDING.
#pragma once

#include <string_view>

#include "access/logins.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {

bool is_ticket(std::string_view secret);

int32_t start_ticket_issue(StoreCore& core, Logins& logins, const kvh_call* call,
                           kvh_bytes_sink sink, kvh_done done, kvh_error* error);
// Requires is_ticket(). A failure is not delayed, because a ticket cannot be guessed.
int32_t start_ticket_login(StoreCore& core, Logins& logins, const kvh_call* call,
                           std::string_view ticket, kvh_done done, kvh_error* error);

}  // namespace kvhost::host
