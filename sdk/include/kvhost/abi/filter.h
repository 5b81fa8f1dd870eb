/* kvhost.filter/1: decides whether a client's write is admitted. Since ABI 1.3.
 *
 * A filter sees a write after the store has authorized it and before the write is ordered. Filters
 * run in the order of the configuration, and the first refusal fails the whole request. They do not
 * see reads, lease calls, expiry, or the writes of services and other nodes. Only a filter with
 * KVH_COMPONENT_SEES_DELETES sees the requests that only delete.
 *
 * A filter gets kvhost.store/1 with the rights of a service, from `start` until `stop` returns.
 *
 * Reload:   if its options or its file change, the host starts a new instance and then stops the
 *           old one, so the two overlap. The host never calls `reconfigure`.
 * Lifetime: check_write is called only after `start` has returned and before `stop` is called.
 */
#ifndef KVHOST_ABI_FILTER_H
#define KVHOST_ABI_FILTER_H

#include "kvhost/abi/store.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_KIND_FILTER "kvhost.filter/1"

/* Everything is borrowed until check_write returns. */
typedef struct kvh_filtered_write {
  uint32_t size;
  uint32_t space; /* of the operations and conditions that lack KVH_OTHER_SPACE */
  kvh_bytes user; /* empty on a node without logins */
  const kvh_bytes* roles;
  uint64_t role_count;
  kvh_bytes transport; /* the component's name */
  const kvh_op* ops;
  uint64_t op_count;
  uint64_t op_stride;
  const kvh_condition* conditions;
  uint64_t condition_count;
  uint64_t condition_stride;
  /* When the store received the write, by CLOCK_MONOTONIC. Writes of different threads can arrive
   * slightly out of this order. */
  uint64_t received_ns;
} kvh_filtered_write;

/* The host warns if the name of such a limit is not a user. "*" stands for any user. */
#define KVH_LIMIT_SCOPE_USER "user"
/* kvctl and the console show the amounts of these two units as sizes. */
#define KVH_LIMIT_UNIT_BYTES "bytes"
#define KVH_LIMIT_UNIT_BYTES_PER_SECOND "bytes/s"
/* As `used`: the filter has not been able to measure it. */
#define KVH_LIMIT_USE_UNKNOWN UINT64_MAX

/* One limit that a filter enforces, for the node's status and metrics. */
typedef struct kvh_limit {
  uint32_t size;
  uint32_t reserved;
  kvh_bytes scope; /* what is limited: "prefix", "user", … */
  kvh_bytes name;  /* which one: "shop/" */
  kvh_bytes unit;
  uint64_t used;
  uint64_t limit;
} kvh_limit;

/* The limit is borrowed until fn returns. */
typedef struct kvh_limit_sink {
  void (*fn)(void* ctx, const kvh_limit* limit) KVH_NOEXCEPT;
  void* ctx;
} kvh_limit_sink;

typedef struct kvh_filter {
  uint32_t size;
  uint32_t reserved;
  /* [the client's thread, concurrently; must not block or call the store] Returns KVH_OK, or
   * refuses the write with one of these codes and a message that names the limit:
   *   KVH_INVALID_ARGUMENT  for its content.
   *   KVH_OVERLOADED        for a rate. The store delays this answer to slow the client down.
   *   KVH_NO_SPACE          for the stored bytes.
   * Any other result refuses the write with KVH_PLUGIN_ERROR. An admitted write can still fail, for
   * example by a condition. */
  int32_t (*check_write)(void* self, const kvh_filtered_write* write,
                         kvh_error* error) KVH_NOEXCEPT;
  /* [any thread, from `create` until `destroy`; must not block] Optional. Sends each limit. */
  int32_t (*list_limits)(void* self, kvh_limit_sink sink) KVH_NOEXCEPT;
} kvh_filter;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_FILTER_H */
