// The handlers that the route table names: each answers one exchange.
//
// Threads:   the session's loop; none blocks.
// Lifetime:  views of the request's body are good until the handler returns.
#pragma once

#include "session/exchange.hpp"

namespace kvhost::http {

struct OwnedEntry;

// key_handlers.cpp
void put_key(const ExchangePtr& exchange);
void get_key(const ExchangePtr& exchange);
void respond_with_entry(Exchange& exchange, OwnedEntry entry);
void delete_key(const ExchangePtr& exchange);
void increment_key(const ExchangePtr& exchange);
// batch_handler.cpp
void apply_batch(const ExchangePtr& exchange);
// lease_handlers.cpp
void grant_lease(const ExchangePtr& exchange);
void list_leases(const ExchangePtr& exchange);
void describe_lease(const ExchangePtr& exchange);
void renew_lease(const ExchangePtr& exchange);
void revoke_lease(const ExchangePtr& exchange);
void find_lease_of_key(const ExchangePtr& exchange);
Result<int64_t> parse_lease_id(std::string_view text);
// range_handler.cpp
void read_range(const ExchangePtr& exchange);
void count_range(const ExchangePtr& exchange);
// watch_handler.cpp
void watch_range(const ExchangePtr& exchange);
// wait_handler.cpp
void wait_for_key(const ExchangePtr& exchange);
// node_handlers.cpp
void show_section(const ExchangePtr& exchange);  // the path's last word names it
void show_ready(const ExchangePtr& exchange);
void show_openapi(const ExchangePtr& exchange);
void run_command(const ExchangePtr& exchange);
// console.cpp
void show_console_file(const ExchangePtr& exchange);

}  // namespace kvhost::http
