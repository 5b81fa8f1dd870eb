/* The types that every table shares.
 *
 * Rules of the boundary (docs/extending/PLUGINS.md explains them):
 *   - Every struct begins with its size in bytes as its writer knows it. A reader looks at a member
 *     only after KVH_HAS says that the size covers it. Structs grow at the end only.
 *   - Arrays come with a count and a stride, so that elements may grow too.
 *   - Fixed-width integers only; lengths are uint64_t; no bool, long, enum, time_t, bitfield.
 *   - Inputs are borrowed until the call returns. Outputs go through a sink. Nobody frees the other
 *     side's memory.
 *   - No exception crosses: thunks are noexcept on both sides.
 */
#ifndef KVHOST_ABI_TYPES_H
#define KVHOST_ABI_TYPES_H

#include <stddef.h>
#include <stdint.h>

#include "kvhost/abi/status.h"

#ifdef __cplusplus
#define KVH_NOEXCEPT noexcept
extern "C" {
#else
#define KVH_NOEXCEPT
#endif

#if defined(__GNUC__)
#define KVH_EXPORT __attribute__((visibility("default")))
#else
#define KVH_EXPORT
#endif

/* The version of the tables below. A host loads a plugin whose abi_major is its own and whose
 * abi_minor_required is not above its abi_minor. */
#define KVH_ABI_MAJOR 1u
#define KVH_ABI_MINOR 5u

/* Bytes of a struct up to the end of `member`: the size that it had while that was its last one. */
#define KVH_SIZE_TO(type, member) (offsetof(type, member) + sizeof(((const type*)0)->member))
/* True when *table is large enough to hold `member`; say && table->member for an optional slot. */
#define KVH_COVERS(table, type, member) ((table)->size >= KVH_SIZE_TO(type, member))
#define KVH_HAS(table, type, member) (KVH_COVERS(table, type, member) && (table)->member != 0)

/* Bytes, not terminated; data may be null when size is 0. */
typedef struct kvh_bytes {
  const char* data;
  uint64_t size;
} kvh_bytes;

#define KVH_ERROR_TEXT_CAPACITY 1008u
#define KVH_ERROR_DETAILS_CAPACITY 2044u

/* Words for a failure, in memory of the caller, who sets size. Text longer than the room is cut. A
 * failing function sets code and a non-empty text. */
typedef struct kvh_error {
  uint32_t size;
  int32_t code;
  uint32_t text_size;
  uint32_t reserved;
  char text[KVH_ERROR_TEXT_CAPACITY];
  /* Since ABI 1.2: pairs of a name and a value, each of which ends in a zero byte. Whichever side
   * sets `size` also sets details_size to 0. Use the functions in details.h, which check `size`. */
  uint32_t details_size;
  char details[KVH_ERROR_DETAILS_CAPACITY];
} kvh_error;

/* What an asynchronous call returns: KVH_PENDING, and `done` will be called exactly once, on any
 * thread; or a status code (KVH_OK, or a failure whose words are in the kvh_error), and `done` is
 * never called. */
#define KVH_PENDING (-1)

/* Ends an asynchronous call. It must not block, and is never called under a lock. `error` is null
 * when status is KVH_OK, and borrowed until fn returns. */
typedef struct kvh_done {
  void (*fn)(void* ctx, int32_t status, const kvh_error* error) KVH_NOEXCEPT;
  void* ctx;
} kvh_done;

/* Receives bytes, in pieces, before the call that it was given to completes. A return other than 0
 * asks the caller to stop. */
typedef struct kvh_bytes_sink {
  int32_t (*fn)(void* ctx, kvh_bytes piece) KVH_NOEXCEPT;
  void* ctx;
} kvh_bytes_sink;

/* Levels of a read. DEFAULT is the strongest that the replication strategy offers. */
#define KVH_READ_DEFAULT 0u
#define KVH_READ_LOCAL 1u
#define KVH_READ_LEADER 2u
#define KVH_READ_LINEARIZABLE 3u

/* The call combines several requests. If it is denied, the caller repeats them one at a time, so
 * this denial is not audited. Since ABI 1.1. */
#define KVH_CALL_COMBINED 1u
/* With one of these, kvh_call.snapshot is a version or a Unix time in milliseconds, and read,
 * cursor_open and estimate_keys see the state at that point (kvhost/moment.hpp). They fail with
 * KVH_COMPACTED below the history's floor, and with KVH_INVALID_ARGUMENT in the future. Set them
 * only if the store has history_floor. Since ABI 1.2. */
#define KVH_CALL_AT_VERSION 2u
#define KVH_CALL_AT_TIME 4u
/* The call works with revisions and the facts of keys (kvh_key_facts). Set it only if the store has
 * the slot `track`. It fails with KVH_NOT_SUPPORTED and the reason `not-tracked` if its space is not
 * tracked. Since ABI 1.2.
 *   - Entries and events carry facts, and estimate_keys counts exactly, in the call's snapshot.
 *   - A version to read at is rounded down to a revision. It fails with KVH_COMPACTED below
 *     tracked_from, and so does a watch that would deliver an older revision.
 *   - A watch delivers the whole batches whose revisions are above from_version. It delivers one
 *     delete for each key that existed, and no range deletes. It needs a [history] retention.
 *   - A write's kvh_result.version is its revision. */
#define KVH_CALL_TRACKED 8u
/* The write completes when this node has applied it, and its result has a snapshot of the state that
 * its conditions saw. This includes KVH_CONDITION_FAILED. Close it like one from snapshot_pin. It
 * needs KVH_CALL_TRACKED and a [history] retention. Since ABI 1.2. */
#define KVH_CALL_KEEP_PRECEDING 16u
/* The caller holds something that other clients wait for, so a filter's refusal for a rate comes
 * without its delay (abi/filter.h). To slow its client down, the caller releases what it holds and
 * repeats the write without this flag. Since ABI 1.3. */
#define KVH_CALL_UNDELAYED 32u
/* The write also holds requests of other sessions. If the audit log would record it, it fails with
 * KVH_FORBIDDEN before anything is written, and the caller repeats each request in its own session.
 * Since ABI 1.5. */
#define KVH_CALL_OF_SEVERAL_CLIENTS 64u
/* A follower that refers its clients to the leader still serves this read, at the requested level.
 * A strategy may ignore it. Since ABI 1.5. */
#define KVH_CALL_READS_ON_FOLLOWER 128u

/* The circumstances of one request. */
typedef struct kvh_call {
  uint32_t size;
  uint32_t space;       /* key space: 0 for everything but RESP databases 1–15 */
  uint32_t read_level;  /* KVH_READ_… */
  uint32_t flags;       /* KVH_CALL_… */
  uint64_t session;     /* from session_open */
  uint64_t deadline_ns; /* absolute CLOCK_MONOTONIC; 0 = [node] request_timeout from now */
  uint64_t token;       /* chosen by the caller to cancel by; 0 = will not be cancelled */
  uint64_t snapshot;    /* from snapshot_open; 0 = the newest state */
  kvh_bytes
      request_id;  /* a retry with the same id is applied once; empty = none; at most 128 bytes */
  kvh_bytes trace; /* W3C traceparent, handed on to plugins; may be empty */
} kvh_call;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_TYPES_H */
