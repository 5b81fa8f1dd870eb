// A write of one key under the request's If-Match and If-None-Match.
//
// The store checks one version at a time. If the headers allow several, the write tries one, and
// is repeated with the key's current version if the headers allow that one too.
//
// Threads:   the session's loop.
// Lifetime:  `write` has one operation on the exchange's key, and is borrowed during the call.
// Errors:    every failure is answered here. `respond` runs only after a success.
#pragma once

#include "kvhost/store.hpp"
#include "session/exchange.hpp"

namespace kvhost::http {

using RespondToWrite = void (*)(const ExchangePtr&, const WriteReply&);

void write_conditionally(const ExchangePtr& exchange, WriteRequest write, RespondToWrite respond);

}  // namespace kvhost::http
