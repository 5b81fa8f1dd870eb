/* The one table of status codes. Code, documents and every protocol read it from here.
 *
 * A code's number and name never change once released; new codes are appended. The columns:
 *   number, NAME, text name, retryable, HTTP status, RESP prefix, kvctl exit, kvhost exit, meaning,
 * remedy
 *
 *   retryable     1: the same request may be sent again as it is and may then succeed
 *   HTTP status   only 4xx, 503 and 507 promise that a write had no effect
 *   kvhost exit   the process's exit code when this stops it from starting
 *   remedy        general advice; shown with a message only where it fits every cause of the code
 *
 * Reference page: docs/reference/errors.md (generated).
 */
#ifndef KVHOST_ABI_STATUS_H
#define KVHOST_ABI_STATUS_H

#include <stdint.h>

/* clang-format off */
#define KVH_STATUS_TABLE(X) \
  X( 0, OK,                  "ok",                  0, 200, "OK",         0,  0, "The request succeeded.", "Nothing to do.") \
  X( 1, KEY_ABSENT,          "key-absent",          0, 404, "ERR",        3,  1, "The key does not exist or has expired.", "Check the key and its TTL.") \
  X( 2, INVALID_ARGUMENT,    "invalid-argument",    0, 400, "ERR",        1, 64, "The request is malformed, or a value in it is out of range.", "Correct the argument that the error message names.") \
  X( 3, CONDITION_FAILED,    "condition-failed",    0, 412, "ERR",        6,  1, "A condition of the write was not met; nothing was written.", "Read the current state of the key before deciding whether to retry.") \
  X( 4, NOT_A_NUMBER,        "not-a-number",        0, 409, "ERR",        1,  1, "The stored value is not a 64-bit decimal integer, or the sum would overflow.", "Increment only keys that hold integers, and keep the sum within 64 bits.") \
  X( 5, TOO_LARGE,           "too-large",           0, 413, "ERR",        1,  1, "A key, value or request is larger than this node accepts.", "Send a smaller request, or raise the limit that was exceeded, such as [engine] max_value_size.") \
  X( 6, UNAUTHENTICATED,     "unauthenticated",     0, 401, "NOAUTH",     1,  1, "The request needs valid credentials.", "Log in with a valid token, password or client certificate.") \
  X( 7, FORBIDDEN,           "forbidden",           0, 403, "NOPERM",     1,  1, "The operation is not permitted.", "Check the setting or permission that the error message names.") \
  X( 8, NOT_SUPPORTED,       "not-supported",       0, 400, "ERR",        1, 78, "This node, plugin or version does not support the request.", "Use the alternative that the error message suggests, if there is one.") \
  X( 9, UNKNOWN_ROUTE,       "unknown-route",       0, 404, "ERR",        1,  1, "The route or command does not exist.", "Check the name against the protocol's documentation.") \
  X(10, METHOD_NOT_ALLOWED,  "method-not-allowed",  0, 405, "ERR",        1,  1, "The route does not support this method.", "Use one of the methods that the Allow header lists.") \
  X(11, REQUEST_TIMEOUT,     "request-timeout",     1, 408, "ERR",        4,  1, "The client took too long to send the request; nothing was executed.", "Send the request without long pauses, or raise the transport's timeouts.") \
  X(12, CONFLICT,            "conflict",            0, 409, "ERR",        1,  1, "The request conflicts with something that already exists or is in progress.", "Choose another name if it is in use, or wait for the other operation to finish.") \
  X(13, COMPACTED,           "compacted",           0, 410, "ERR",        1,  1, "The requested part of the history is no longer available.", "Ask for a more recent position.") \
  X(14, URI_TOO_LONG,        "uri-too-long",        0, 414, "ERR",        1,  1, "The request line is longer than the longest key needs when percent-encoded.", "Use a shorter key.") \
  X(15, OVERLOADED,          "overloaded",          1, 429, "ERR",        1,  1, "A limit on concurrent work was reached; nothing was executed.", "Retry after a pause, or reduce the load on the node.") \
  X(16, HEADERS_TOO_LARGE,   "headers-too-large",   0, 431, "ERR",        1,  1, "The request's headers are larger than this node accepts.", "Send fewer or shorter headers.") \
  X(17, NOT_LEADER,          "not-leader",          1, 503, "READONLY",   7,  1, "This node is not the leader and does not forward requests; nothing was executed.", "Send the request to the leader.") \
  X(18, NO_QUORUM,           "no-quorum",           1, 503, "NOREPLICAS", 7,  1, "The cluster has no leader or quorum, or this node cannot participate in it; nothing was executed.", "Run `kvctl cluster status` to see which nodes are unavailable and why.") \
  X(19, STALLED,             "stalled",             1, 503, "ERR",        1,  1, "Writes are stalled until compaction catches up; nothing was executed.", "Retry after a pause. `kvctl status` shows how far compaction is behind.") \
  X(20, STARTING,            "starting",            1, 503, "LOADING",    2,  1, "The node is not ready yet; nothing was executed.", "Retry when the node is ready.") \
  X(21, DRAINING,            "draining",            1, 503, "ERR",        2,  1, "The node is shutting down; nothing was executed.", "Retry on another node, or after this node has restarted.") \
  X(22, OUTCOME_UNKNOWN,     "outcome-unknown",     0, 504, "TIMEOUT",    4,  1, "The operation started, but its outcome is unknown; it may or may not take effect.", "Check whether the operation took effect before you repeat it.") \
  X(23, DEADLINE_EXCEEDED,   "deadline-exceeded",   1, 503, "TIMEOUT",    4,  1, "The deadline passed before the request was executed; it had no effect.", "Retry, and use a longer timeout if this happens again.") \
  X(24, NO_SPACE,            "no-space",            1, 507, "OOM",        5, 74, "A disk is full. A node refuses writes until space is available again.", "Free some space on the full disk.") \
  X(25, IO_ERROR,            "io-error",            0, 500, "ERR",        5, 74, "A file or socket operation failed.", "Check the path and its permissions. After an input/output error, check the disk and the kernel log.") \
  X(26, CORRUPTION,          "corruption",          0, 500, "ERR",        5, 65, "Stored data is corrupt.", "Restore the data from a backup or another node, or stop the node and run `kvctl repair DATA_DIR`.") \
  X(27, READ_ONLY,           "read-only",           0, 503, "MISCONF",    5,  1, "Writes are refused after an earlier failure; nothing was executed.", "Fix the cause. Then run `kvctl resume`, or restart the node if replication has stopped.") \
  X(28, CANCELLED,           "cancelled",           0, 503, "ERR",        1,  1, "The request was cancelled before it was executed.", "Nothing to do.") \
  X(29, OUT_OF_MEMORY,       "out-of-memory",       1, 503, "OOM",        1, 71, "The node ran out of memory for this request; nothing was executed.", "Send smaller requests, or give the node more memory.") \
  X(30, CONFIG_ERROR,        "config-error",        0, 400, "ERR",        1, 78, "The configuration is invalid.", "Correct the setting that the error message names.") \
  X(31, PLUGIN_ERROR,        "plugin-error",        0, 500, "ERR",        1, 70, "A plugin failed.", "See the node's log for the plugin's error message.") \
  X(32, PLUGIN_INCOMPATIBLE, "plugin-incompatible", 0, 400, "ERR",        1, 78, "The plugin is not compatible with this version of kvhost.", "Use a build of the plugin for this machine and plugin ABI.") \
  X(33, ADDRESS_IN_USE,      "address-in-use",      0, 400, "ERR",        1, 69, "The listen address is already in use.", "Stop the program that uses the address, or choose another one (port 0 picks a free port).") \
  X(34, LOCKED,              "locked",              0, 409, "ERR",        1, 75, "The data directory is in use by another process.", "Stop the other process, or use another data_dir.") \
  X(35, FORMAT_UNSUPPORTED,  "format-unsupported",  0, 400, "ERR",        1, 65, "A file has a format version that this program does not support.", "Open the file with the version of kvhost that wrote it.") \
  X(36, CONNECTION_FAILED,   "connection-failed",   1, 503, "ERR",        2,  1, "The node could not be reached; nothing was sent.", "Check that the node is running and that its address is correct.") \
  X(37, PROTOCOL_ERROR,      "protocol-error",      0, 400, "ERR",        1,  1, "The data received does not follow the protocol.", "Check the port, and that the client and the server use the same protocol and version.") \
  X(38, INTERNAL,            "internal",            0, 500, "ERR",        1, 70, "An internal error occurred in kvhost.", "Report this as a bug and include the node's log.") \
  X(39, WRONG_SHARD,         "wrong-shard",         1, 503, "CLUSTERDOWN", 7, 1, "This node's shard does not serve the key; nothing was executed.", "Send the request to the address that the error message names. If it names none, retry after a pause.") \
  X(40, ENCRYPTION_KEY_MISSING, "encryption-key-missing", 0, 500, "ERR",  1, 78, "Stored data is encrypted with a key that was not supplied. The data is intact.", "Add the key with the id that the error message names to the provider in [encryption], and reload or start the node. Offline commands take the provider from --config.")
/* clang-format on */

enum {
#define KVH_STATUS_ENUM(number, NAME, text, retryable, http, resp, ctl_exit, host_exit, meaning, \
                        remedy)                                                                  \
  KVH_##NAME = number,
  KVH_STATUS_TABLE(KVH_STATUS_ENUM)
#undef KVH_STATUS_ENUM
};

#endif /* KVHOST_ABI_STATUS_H */
