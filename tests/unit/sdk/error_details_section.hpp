// The section of docs/reference/errors.md on details. It takes its names from abi/details.h.
#pragma once

#include "kvhost/abi/details.h"

inline constexpr const char* kErrorDetailsSection =
    "\n## Details\n\n"
    "An error can have *details*, which are named text fields. Decide by the code and the\n"
    "details, because the message is written for people. Any detail can be absent. Ignore the\n"
    "names and reasons that you do not know.\n\n"
    "In C++, call `Status::detail(name)`. In C, use the functions of `kvhost/abi/details.h`.\n"
    "[HTTP](../protocols/http.md#errors) has the member `details`, and\n"
    "[TCP](../protocols/tcp.md#handshake) sends details to a client that asks for them. The\n"
    "Redis protocol has only its error prefixes and `MOVED`.\n\n"
    "| detail | value |\n"
    "|---|---|\n"
    "| `" KVH_DETAIL_REASON
    "` | One of the reasons below. |\n"
    "| `" KVH_DETAIL_CAUSE
    "` | The message without its context and advice, for display. |\n"
    "| `" KVH_DETAIL_PATH
    "` | The file of an `io-error` or `no-space`, a corrupt table, or a "
    "certificate file. |\n"
    "| `" KVH_DETAIL_LOCATION
    "` | `FILE[:LINE[:COLUMN]]` of a syntax error in a TOML file. |\n"
    "| `" KVH_DETAIL_OPTION
    "` | The option that names an unusable certificate or key. |\n"
    "| `" KVH_DETAIL_LEADER
    "` | With `not-leader`: the address that the leader advertises. |\n"
    "| `" KVH_DETAIL_FILTER
    "` | With the reason `filtered`: the name of the filter. |\n"
    "| `" KVH_DETAIL_RETRY_AFTER_MS
    "` | With `overloaded`: the milliseconds after which a filter's limit admits the request. |\n"
    "| `" KVH_DETAIL_KEY_ID
    "` | With `encryption-key-missing`: the key's id, as 16 hex digits. |\n"
    "| `" KVH_DETAIL_SLOT "`, `" KVH_DETAIL_SHARD
    "` | With `wrong-shard`: the key's slot, and "
    "the shard that owns it. |\n"
    "| `" KVH_DETAIL_ADDRESS
    "TRANSPORT` | With `wrong-shard`: the owner's `HOST:PORT` for each "
    "transport, as in `address.tcp`. |\n"
    "| `" KVH_DETAIL_FLOOR_VERSION "`, `" KVH_DETAIL_FLOOR_MS
    "` | With `compacted`: the oldest version and the earliest Unix time in milliseconds that can "
    "be "
    "read. |\n\n"
    "| reason | meaning |\n"
    "|---|---|\n"
    "| `" KVH_REASON_LOGIN_REQUIRED
    "` | The client has not logged in. |\n"
    "| `" KVH_REASON_WRONG_CREDENTIALS
    "` | The user name, token or password is wrong. |\n"
    "| `" KVH_REASON_TLS_REQUIRED
    "` | The client sent plain text to a TLS port. |\n"
    "| `" KVH_REASON_CERTIFICATE_REQUIRED
    "` | The node requires a client certificate. |\n"
    "| `" KVH_REASON_CERTIFICATE_REJECTED
    "` | One side rejected the other's certificate. |\n"
    "| `" KVH_REASON_TLS_FAILED
    "` | TLS failed for another reason. |\n"
    "| `" KVH_REASON_SHARD_REQUIRED
    "` | A watch spans all shards, so the caller must choose one. "
    "|\n"
    "| `" KVH_REASON_NO_HISTORY
    "` | The node has no `[history] retention`. |\n"
    "| `" KVH_REASON_FUTURE
    "` | The node has not reached that version or time. |\n"
    "| `" KVH_REASON_SLOTS_MOVED
    "` | The shard's slots have changed since that version or time. |\n"
    "| `" KVH_REASON_NOT_TRACKED
    "` | The call needs a tracked key space. |\n"
    "| `" KVH_REASON_FILTERED
    "` | A [filter](../operating/QUOTAS.md) has refused the write, and nothing was written. |\n"
    "| `" KVH_REASON_PERMISSION_DENIED
    "` | The node's user may not use a file or directory. |\n"
    "| `" KVH_REASON_OVERFLOW
    "` | The stored value is a number, but the sum does not fit into 64 bits. |\n";
