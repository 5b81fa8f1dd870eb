/* kvhost.net/1: listeners and connections for transports. Since ABI 1.1.
 *
 * The host owns the sockets, the I/O threads, the connection limit, the timeouts, back pressure and
 * the drain. The transport implements only its protocol, as the callbacks of a kvh_net_handler.
 *
 * Threads:  each listener has one or more loops, and each loop is one thread. A connection stays on
 *           one loop. A slot marked [loop] must be called on that thread, from a callback or a
 *           task. A callback must not block, and it never runs inside a call to the service.
 * Turns:    a loop waits for events, makes their callbacks, calls turn_ended, and then sends the
 *           queued output of all its connections.
 * Lifetime: a connection's handle is valid from `opened` until the transport calls `release`, which
 *           it must do once, during or after `closed`. Calls on a closed connection do nothing.
 * Security: the host does the TLS handshake before `opened`, so the transport sees plain text.
 *           On a node with authentication, pass the connection to kvh_store.session_open, or it is
 *           closed at the login deadline.
 * Times:    nanoseconds of CLOCK_MONOTONIC.
 */
#ifndef KVHOST_ABI_NET_H
#define KVHOST_ABI_NET_H

#include "kvhost/abi/types.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_SERVICE_NET "kvhost.net/1" /* transports and exporters */

typedef struct kvh_net_listener kvh_net_listener;
typedef struct kvh_net_loop kvh_net_loop;
typedef struct kvh_net_connection kvh_net_connection;

/* In every member, 0 means no limit. */
typedef struct kvh_net_limits {
  uint32_t size;
  uint32_t reserved;
  /* A further connection is opened with is_over_limit, so that the transport can refuse it. */
  uint64_t max_connections;
  /* The most input that `received` may leave unconsumed while reading is not paused. */
  uint64_t max_input_bytes;
  /* No input is delivered while this much output is queued. */
  uint64_t max_output_bytes;
  /* No bytes have moved in either direction, none are queued, and reading is not paused. */
  uint64_t idle_timeout_ns;
  /* `received` has left the same input unconsumed for this long, and reading is not paused. */
  uint64_t read_timeout_ns;
  /* The client has taken none of the queued output for this long. The connection is aborted. */
  uint64_t write_timeout_ns;
} kvh_net_limits;

/* Borrowed until `opened` returns. */
typedef struct kvh_net_peer {
  uint32_t size;
  /* Not 0: send a refusal and call close. Nothing is received on such a connection. */
  uint32_t is_over_limit;
  kvh_bytes address;       /* "127.0.0.1:40312"; behind a trusted proxy, the client's */
  kvh_bytes local_address; /* the address that the client connected to */
  int32_t descriptor;      /* for diagnostics only: never read, write or close it */
  uint32_t reserved;
  /* With is_over_limit: the text for the client, if the cause is not the connection limit. */
  kvh_bytes refusal;
} kvh_net_peer;

#define KVH_NET_IDLE 1u           /* idle_timeout_ns; reported again after each further period */
#define KVH_NET_READ_TIMEOUT 2u   /* read_timeout_ns; the connection closes after the callback */
#define KVH_NET_INPUT_TOO_LONG 3u /* max_input_bytes; the connection closes after the callback */
#define KVH_NET_LOGIN_TIMEOUT 4u  /* the client has not logged in; it closes likewise */
#define KVH_NET_LOGIN_ENDED 5u    /* its login was revoked or has expired; it closes likewise */

/* A transport's callbacks. `state` is what `opened` returned. Only `opened`, `received` and
 * `closed` are required. Where a callback says what happens without it, it may be null. */
typedef struct kvh_net_handler {
  uint32_t size;
  uint32_t reserved;
  /* [control thread, inside listen] Creates the transport's state for one loop. The transport frees
   * it after `stop`, or after `listen` has failed. Without it, loop_state is null. */
  int32_t (*loop_created)(void* self, kvh_net_loop* loop, void** loop_state,
                          kvh_error* error) KVH_NOEXCEPT;
  /* [loop] Returns the connection's state. Null drops the connection: no callback follows, and the
   * transport does not release it. */
  void* (*opened)(void* self, void* loop_state, kvh_net_connection* connection,
                  const kvh_net_peer* peer)KVH_NOEXCEPT;
  /* [loop] Returns how many bytes it has consumed. The bytes are borrowed. The rest is passed again
   * when more has arrived, or when reading resumes. */
  uint64_t (*received)(void* state, kvh_bytes bytes) KVH_NOEXCEPT;
  /* [loop] The client sends no more, and all its input has been passed on. It may still read.
   * Without this callback, the connection closes. */
  void (*input_ended)(void* state) KVH_NOEXCEPT;
  /* [loop] An early notice of input_ended while reading is paused. */
  void (*hung_up)(void* state) KVH_NOEXCEPT;
  /* [loop] So many bytes have left the output queue. */
  void (*writable)(void* state, uint64_t sent_bytes) KVH_NOEXCEPT;
  /* [loop] The time given to set_deadline has come. */
  void (*deadline)(void* state) KVH_NOEXCEPT;
  /* [loop] `limit` is KVH_NET_…. Without this callback, the connection closes. */
  void (*limit_reached)(void* state, uint32_t limit) KVH_NOEXCEPT;
  /* [loop] The node is shutting down: answer the requests in flight, then call close. Without this
   * callback, the connection closes. */
  void (*draining)(void* state) KVH_NOEXCEPT;
  /* [loop] The last callback of a connection. */
  void (*closed)(void* state) KVH_NOEXCEPT;
  /* [loop] The place for kvh_store.group_submit, which starts the requests of the turn. Returns the
   * time by which it wants the next turn, or 0. A turn follows every callback but `writable`. */
  uint64_t (*turn_ended)(void* loop_state) KVH_NOEXCEPT;
  /* [loop] Not 0: `stop` must wait, because a task that belongs to no connection will be posted. */
  int32_t (*is_busy)(void* loop_state) KVH_NOEXCEPT;
} kvh_net_handler;

typedef struct kvh_net_listen {
  uint32_t size;
  uint32_t max_threads;           /* 0: the component's whole share of [node] io_threads */
  kvh_bytes address;              /* "127.0.0.1:7070"; port 0 picks a free one */
  const kvh_net_limits* limits;   /* copied */
  const kvh_net_handler* handler; /* copied */
  void* self;                     /* for the handler */
  /* Since ABI 1.2. The application protocols (ALPN) that TLS offers, most preferred first and
   * separated by commas, such as "h2,http/1.1". Copied. */
  kvh_bytes protocols;
  uint64_t flags; /* KVH_NET_LISTEN_…; since ABI 1.4 */
} kvh_net_listen;

/* The trusted proxies send no header of the PROXY protocol. The transport passes the addresses that
 * they have added to a request as kvh_session_info.forwarded_for. */
#define KVH_NET_LISTEN_FORWARDED_FOR 1u

/* The transport keeps its task alive, and does not post it again, until `run` is called. */
typedef struct kvh_net_task {
  void (*run)(struct kvh_net_task* task) KVH_NOEXCEPT;
  struct kvh_net_task* next; /* the host's */
} kvh_net_task;

typedef struct kvh_net {
  uint32_t size;
  uint32_t reserved;
  void* self;

  /* [control thread] Binds the address and sends it to `address`, with the real port. Fails with
   * KVH_ADDRESS_IN_USE or KVH_INVALID_ARGUMENT. Clients wait until `accept` is called. */
  int32_t (*listen)(void* self, const kvh_net_listen* request, kvh_net_listener** listener,
                    kvh_bytes_sink address, kvh_error* error) KVH_NOEXCEPT;
  /* [control thread] Starts the loops. */
  int32_t (*accept)(kvh_net_listener* listener, kvh_error* error) KVH_NOEXCEPT;
  /* [any] The new limits apply to open connections too. */
  void (*set_limits)(kvh_net_listener* listener, const kvh_net_limits* limits) KVH_NOEXCEPT;
  /* [any] The open connections, without those that are over the limit. */
  uint64_t (*connections)(kvh_net_listener* listener) KVH_NOEXCEPT;
  /* [control thread, once] Stops listening and calls `draining` for each connection. Calls `done`
   * when all have closed, at `deadline_ns` (0: none), or in `stop`, whichever comes first. */
  void (*drain)(kvh_net_listener* listener, uint64_t deadline_ns, kvh_done done) KVH_NOEXCEPT;
  /* [control thread] Aborts all connections. Blocks until each is released and no loop is busy. */
  void (*stop)(kvh_net_listener* listener) KVH_NOEXCEPT;
  /* [control thread] Stops the listener and frees it and its loops. */
  void (*destroy)(kvh_net_listener* listener) KVH_NOEXCEPT;

  /* [any] Runs the task on the loop, after those posted before. It cannot fail. The loop is alive
   * while one of its connections is not released, or while it is busy. */
  void (*post)(kvh_net_loop* loop, kvh_net_task* task) KVH_NOEXCEPT;
  /* [loop] The time at which the current turn began. */
  uint64_t (*now_ns)(kvh_net_loop* loop) KVH_NOEXCEPT;

  /* [any] The connection's loop. */
  kvh_net_loop* (*loop_of)(kvh_net_connection* connection)KVH_NOEXCEPT;
  /* [loop] Queues the pieces, which are borrowed. Without memory, it aborts the connection. */
  void (*send)(kvh_net_connection* connection, const kvh_bytes* pieces,
               uint64_t count) KVH_NOEXCEPT;
  /* [loop] The bytes that were passed to `send` and not yet reported to `writable`. */
  uint64_t (*queued_bytes)(kvh_net_connection* connection) KVH_NOEXCEPT;
  /* [loop] Pauses (not 0) or resumes (0) the calls of `received`. */
  void (*set_paused)(kvh_net_connection* connection, int32_t is_paused) KVH_NOEXCEPT;
  /* [loop] Replaces the connection's deadline; 0 cancels it. A deadline is postponed while the host
   * withholds input for lack of memory. */
  void (*set_deadline)(kvh_net_connection* connection, uint64_t at_ns) KVH_NOEXCEPT;
  /* [loop] Reports the requests and replies that the transport buffers itself for this connection,
   * so that they count against the node's memory budget. */
  void (*set_held)(kvh_net_connection* connection, uint64_t input_bytes,
                   uint64_t output_bytes) KVH_NOEXCEPT;
  /* [loop] Delivers no more input, sends the queued output, and then closes the connection. */
  void (*close)(kvh_net_connection* connection) KVH_NOEXCEPT;
  /* [loop] Closes the connection and drops the queued output. */
  void (*abort)(kvh_net_connection* connection) KVH_NOEXCEPT;
  /* [any] Ends the use of the handle. */
  void (*release)(kvh_net_connection* connection) KVH_NOEXCEPT;
} kvh_net;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_NET_H */
