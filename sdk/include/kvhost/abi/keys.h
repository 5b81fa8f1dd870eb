/* kvhost.keys/1: supplies the keys for encryption at rest. Since ABI 1.5.
 *
 * A provider only fetches keys. The host derives their ids, and the engine encrypts. Every member
 * of a cluster needs the same keys, but each may use another provider.
 *
 * Reload:   at startup and at every reload, the host creates an instance, starts it, calls `load`
 *           once, and then stops and destroys it. It never calls `reconfigure`. kvctl does the same
 *           for a stopped node. So does --check-config, which only warns if `load` fails, so
 *           validate the options in `create`.
 * Services: the provider runs before the data directory is open, so it has no store or journal.
 * Secrets:  a key must not appear in an error or a log line.
 */
#ifndef KVHOST_ABI_KEYS_H
#define KVHOST_ABI_KEYS_H

#include "kvhost/abi/types.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_KIND_KEYS "kvhost.keys/1"

/* The size of every key. */
#define KVH_ENCRYPTION_KEY_BYTES 32u

typedef struct kvh_keys {
  uint32_t size;
  uint32_t reserved;
  /* [control thread; may block, but must give up after about 30 s] Calls the sink once for each
   * key, before it returns. The first key is the preferred one, and the others decrypt older files.
   * Send at least one key, and the same keys in the same order until an operator changes them.
   * After an error, the host ignores the keys that it has received. */
  int32_t (*load)(void* self, kvh_bytes_sink sink, kvh_error* error) KVH_NOEXCEPT;
} kvh_keys;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_KEYS_H */
