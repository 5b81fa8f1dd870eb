// Tickets, for protocols whose clients exchange a password for a token. A ticket is a random secret
// that Store::log_in() accepts without a user name, on every member of the cluster, for a day. It
// stops working when the credentials that it was issued for are revoked or expire.
//
// Threads:   as Store.
// Lifetime:  as Store.
// Errors:    FORBIDDEN unless the session has logged in with a password or a token other than a
//            ticket. NOT_SUPPORTED if its authenticator has no `refresh`. Issuing is a write, and
//            can fail like one. It needs ABI 1.2.
#pragma once

#include <string_view>
#include <utility>

#include "kvhost/store.hpp"

namespace kvhost {

// The name for kvh_store.command. It takes no arguments, and its answer is the ticket.
inline constexpr std::string_view kTicketCommand = "login/ticket";

// on_done(Status, std::string ticket).
template <typename OnDone>
void issue_ticket(Store store, const Call& call, OnDone on_done) {
  store.command(call, kTicketCommand, {}, std::move(on_done));
}

}  // namespace kvhost
