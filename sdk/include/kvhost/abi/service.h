/* kvhost.service/1: a component without a client port. Since ABI 1.1.
 *
 * A service gets kvhost.store/1 and can use it from `start` until `stop` returns. Its sessions need
 * no login and have every right. KVH_SERVICE_SPACE holds its private, replicated keys.
 *
 * Reload:   the host starts a new instance before it drains the old one, so the two overlap. It
 *           calls leadership_changed only after it has switched to the new instance.
 * Lifetime: `drain` must make running commands return. The host calls `stop` after they have.
 */
#ifndef KVHOST_ABI_SERVICE_H
#define KVHOST_ABI_SERVICE_H

#include "kvhost/abi/plugin.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_KIND_SERVICE "kvhost.service/1"

/* The arguments are declared like options, and the host validates them in the same way. */
typedef struct kvh_service_command {
  uint32_t size;
  uint32_t reserved;
  kvh_bytes name; /* [a-z0-9-], at most 64 bytes */
  kvh_bytes help;
  const kvh_option* arguments;
  uint64_t argument_count;
  uint64_t argument_stride;
} kvh_service_command;

typedef struct kvh_service {
  uint32_t size;
  uint32_t reserved;
  const kvh_service_command* commands;
  uint64_t command_count;
  uint64_t command_stride;
  /* [any thread; may block] Required if there are commands. Runs a declared command for an
   * administrator, and sends one JSON object to the sink. Several commands may run concurrently. */
  int32_t (*run)(void* self, kvh_bytes name, const kvh_config* arguments, kvh_bytes_sink sink,
                 kvh_error* error) KVH_NOEXCEPT;
  /* [control thread; must not block] Optional. Called once after `start`, and then shortly after
   * each change. A node without replication is the leader. Two nodes can briefly both believe that
   * they lead, so guard exclusive work with a conditional write. */
  void (*leadership_changed)(void* self, uint32_t is_leader) KVH_NOEXCEPT;
} kvh_service;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_SERVICE_H */
