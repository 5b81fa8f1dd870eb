/* The store's operations for a service that moves slots between shards. Since ABI 1.1.
 *
 * They bypass routing, so they reach the keys of slots that the shard does not serve.
 * docs/protocols/sharding.md describes the records that control routing.
 *
 * Threads:  any. `enable` runs on the control thread. The reads and `commit` block.
 * Lifetime: that of kvh_store. The reads and `commit` may not be called before `start`.
 */
#ifndef KVHOST_ABI_SHARD_H
#define KVHOST_ABI_SHARD_H

#include "kvhost/abi/store.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_SLOT_COUNT 16384u

/* For KVH_IN_SPACE in this table: the stored results of requests with an id. A result belongs to
 * the slot of its request, and its value is opaque. */
#define KVH_REQUEST_SPACE 0xFFFEu

/* Slot n is bit n % 64 of word n / 64. */
typedef struct kvh_slots {
  uint64_t words[KVH_SLOT_COUNT / 64];
} kvh_slots;

/* Receives one borrowed operation. A return other than 0 fails the call with that status code. */
typedef struct kvh_op_sink {
  int32_t (*fn)(void* ctx, const kvh_op* op) KVH_NOEXCEPT;
  void* ctx;
} kvh_op_sink;

typedef struct kvh_shard {
  uint32_t size;
  uint32_t reserved;
  void* self;

  /* Turns routing on until the node stops. Call it from `create`; a node that already serves
   * clients without routing refuses. Until the group has an ownership record, it serves all slots
   * if `serves_all` is 1, and otherwise none. */
  int32_t (*enable)(void* self, kvh_bytes shard, uint32_t serves_all,
                    kvh_error* error) KVH_NOEXCEPT;
  /* Sets a JSON object whose members the info section "shards" includes. An empty text
   * means that the service has stopped. */
  void (*set_note)(void* self, kvh_bytes json) KVH_NOEXCEPT;

  /* Sends this node's records in the range and the slots as puts, in key order. `space` is 0 or
   * KVH_REQUEST_SPACE, and the range may be KVH_RANGE_KEYS_ONLY. It stops after about max_bytes of
   * records, or a bounded amount of work. It then sets *has_more to 1 and sends the key at which to
   * continue to `next`. */
  int32_t (*read_rows)(void* self, const kvh_slots* slots, uint32_t space, const kvh_range* range,
                       uint64_t max_bytes, kvh_op_sink sink, kvh_bytes_sink next,
                       uint32_t* has_more, kvh_error* error) KVH_NOEXCEPT;
  /* Sends about max_bytes of the slots' changes after *version, and advances *version. A range
   * delete is the only operation of its call. *newest is a version that no record read so far
   * exceeds. KVH_COMPACTED if the node's history lacks the changes. */
  int32_t (*read_changes)(void* self, const kvh_slots* slots, uint64_t* version, uint64_t max_bytes,
                          kvh_op_sink sink, uint64_t* newest, kvh_error* error) KVH_NOEXCEPT;
  /* Like kvh_store.write, for puts and deletes in the spaces 0, KVH_SERVICE_SPACE and
   * KVH_REQUEST_SPACE. These and all later writes get versions above `version_floor`. A floor other
   * than 0 fails with KVH_NOT_SUPPORTED until every member of the group understands sharding. */
  int32_t (*commit)(void* self, const kvh_op* ops, uint64_t op_count, uint64_t op_stride,
                    const kvh_condition* conditions, uint64_t condition_count,
                    uint64_t condition_stride, uint64_t version_floor, kvh_result_sink sink,
                    kvh_error* error) KVH_NOEXCEPT;

  /* Since ABI 1.2. While `reason` is not empty, this node is not ready, and refuses its clients'
   * reads and writes with KVH_WRONG_SHARD and that message. It is not replicated. */
  void (*set_hold)(void* self, kvh_bytes reason) KVH_NOEXCEPT;
} kvh_shard;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_SHARD_H */
