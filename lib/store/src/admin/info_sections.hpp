// kvh_store.info: the sections that describe the node, as JSON.
//
// Threads:   any.
// Errors:    as the slot.
#pragma once

#include "admin/admin_parts.hpp"

namespace kvhost::host {

// The KVH_RIGHT_… that a section needs. 0 means that it needs no login either.
uint32_t rights_for_section(std::string_view name);
int32_t tell_info(AdminParts& admin, kvh_bytes section, kvh_bytes_sink sink, kvh_error* error);
// The section "whoami", which needs only a login.
int32_t tell_whoami(AdminParts& admin, uint64_t session, kvh_bytes_sink sink, kvh_error* error);

}  // namespace kvhost::host
