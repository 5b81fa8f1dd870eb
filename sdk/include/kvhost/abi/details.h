/* The details of an error: named fields for programs. Since ABI 1.2.
 *
 * A program decides by an error's code and details. The message is only for people, and its wording
 * can change. Names and values are text without a zero byte. Any detail can be absent, and a reader
 * ignores the names and reasons that it does not know. A plugin can add names of its own, which
 * should begin with its component's name and a dot.
 *
 * Reference page: docs/reference/errors.md (generated).
 */
#ifndef KVHOST_ABI_DETAILS_H
#define KVHOST_ABI_DETAILS_H

#include <string.h>

#include "kvhost/abi/types.h"

#define KVH_DETAIL_REASON "reason"     /* KVH_REASON_…, where one code has several causes */
#define KVH_DETAIL_CAUSE "cause"       /* the message without its context and advice */
#define KVH_DETAIL_PATH "path"         /* the file that failed */
#define KVH_DETAIL_LOCATION "location" /* FILE[:LINE[:COLUMN]] of an error in a text file */
#define KVH_DETAIL_OPTION "option"     /* the option that is at fault */
#define KVH_DETAIL_LEADER "leader"     /* KVH_NOT_LEADER: the leader's advertised address */
#define KVH_DETAIL_FILTER "filter"     /* KVH_REASON_FILTERED: the filter that refused */
#define KVH_DETAIL_SLOT "slot"         /* KVH_WRONG_SHARD: the key's slot, in decimal */
#define KVH_DETAIL_SHARD "shard"       /* KVH_WRONG_SHARD: the id of the slot's owner */
#define KVH_DETAIL_ADDRESS "address."  /* KVH_WRONG_SHARD: a prefix, as in "address.tcp" */

/* KVH_OVERLOADED: after how many milliseconds the request can succeed, in decimal. Since ABI 1.4.
 */
#define KVH_DETAIL_RETRY_AFTER_MS "retry_after_ms"

/* KVH_ENCRYPTION_KEY_MISSING: the id of the key, as 16 hex digits. Since ABI 1.5. */
#define KVH_DETAIL_KEY_ID "key_id"

/* KVH_COMPACTED: the oldest version and the earliest Unix time in milliseconds that can be read. */
#define KVH_DETAIL_FLOOR_VERSION "floor_version"
#define KVH_DETAIL_FLOOR_MS "floor_ms"

#define KVH_REASON_LOGIN_REQUIRED "login-required"
#define KVH_REASON_WRONG_CREDENTIALS "wrong-credentials"
#define KVH_REASON_TLS_REQUIRED "tls-required"
#define KVH_REASON_TLS_FAILED "tls-failed"
#define KVH_REASON_CERTIFICATE_REQUIRED "certificate-required"
#define KVH_REASON_CERTIFICATE_REJECTED "certificate-rejected"
#define KVH_REASON_SHARD_REQUIRED "shard-required"
#define KVH_REASON_NO_HISTORY "no-history"
#define KVH_REASON_FUTURE "future"
#define KVH_REASON_SLOTS_MOVED "slots-moved"
#define KVH_REASON_OVERFLOW "overflow"
#define KVH_REASON_NOT_TRACKED "not-tracked"
#define KVH_REASON_FILTERED "filtered"
/* The process's user may not use a file. From `create`, this is only a warning of --check-config,
 * unless that runs as the node's user. */
#define KVH_REASON_PERMISSION_DENIED "permission-denied"

/* Returns the complete name and value pairs of `error`, which may be null or of an older ABI. */
static inline kvh_bytes kvh_error_details(const kvh_error* error) {
  kvh_bytes all = {"", 0};
  uint32_t zeros = 0;
  if (!error || !KVH_COVERS(error, kvh_error, details)) return all;
  if (error->details_size > KVH_ERROR_DETAILS_CAPACITY) return all;
  all.data = error->details;
  for (uint32_t i = 0; i < error->details_size; ++i) {
    if (error->details[i] == '\0' && ++zeros % 2 == 0) all.size = i + 1;
  }
  return all;
}

/* Returns the value of the detail `name`, or `absent`. The value points into `error`. */
static inline const char* kvh_error_detail(const kvh_error* error, const char* name,
                                           const char* absent) {
  const kvh_bytes all = kvh_error_details(error);
  for (const char* at = all.data; at != all.data + all.size;) {
    const char* const value = at + strlen(at) + 1;
    if (strcmp(at, name) == 0) return value;
    at = value + strlen(value) + 1;
  }
  return absent;
}

/* Appends a detail. Returns 0 and changes nothing if it does not fit, because a truncated value
 * would mislead its reader. */
static inline int32_t kvh_error_add_detail(kvh_error* error, const char* name, const char* value) {
  const uint64_t used = kvh_error_details(error).size;
  const uint64_t name_size = strlen(name) + 1;
  const uint64_t value_size = strlen(value) + 1;
  if (!error || !KVH_COVERS(error, kvh_error, details)) return 0;
  if (used + name_size + value_size > KVH_ERROR_DETAILS_CAPACITY) return 0;
  memcpy(error->details + used, name, name_size);
  memcpy(error->details + used + name_size, value, value_size);
  error->details_size = (uint32_t)(used + name_size + value_size);
  return 1;
}

#endif /* KVHOST_ABI_DETAILS_H */
